package relay

import (
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unsafe"

	"blindpost/shared/base/rate"
	"blindpost/shared/settings"
	"blindpost/shared/table"
)

// Admission is who may begin something.
type Admission struct {
	// Modes and Admitted are as in the settings: what holds, and the ids that may.
	Modes, Admitted string
}

// AdmissionFrom reads who may begin something.
func AdmissionFrom(v settings.Values) Admission {
	return Admission{Modes: strings.Join(settings.Admission.Of(v), ","), Admitted: strings.Join(settings.Admitted.Of(v), ",")}
}

// ModeOf is what holds for a dialect.
func (a Admission) ModeOf(dialect string) string {
	mode := settings.AdmissionOpen
	for said := range strings.SplitSeq(a.Modes, ",") {
		if own, ok := strings.CutPrefix(said, dialect+"="); ok {
			return own
		}
		if said != "" && !strings.Contains(said, "=") {
			mode = said
		}
	}
	return mode
}

// names reports whether an id is one of those that may.
func (a Admission) names(id string) bool {
	return a.Admitted != "" && admittedIDs.contains(a.Admitted, id)
}

var admittedIDs admittedIndex

// admittedIndex looks ids up in a comma-separated list in constant time. Admission is a
// comparable value that callers fill in themselves, so it cannot hold the set; the index
// keeps the set of the list that it was last asked about.
type admittedIndex struct{ last atomic.Pointer[admittedSet] }

type admittedSet struct {
	list string
	ids  map[string]bool
}

func (x *admittedIndex) contains(list, id string) bool {
	set := x.last.Load()
	// Compared by identity: after a reload, == would read two equal lists at every lookup.
	if set == nil || len(set.list) != len(list) || unsafe.StringData(set.list) != unsafe.StringData(list) {
		set = &admittedSet{list, make(map[string]bool, strings.Count(list, ",")+1)}
		for one := range strings.SplitSeq(list, ",") {
			set.ids[one] = true
		}
		x.last.Store(set)
	}
	return set.ids[id]
}

const doorPartition = "door"

// doorKey is the key of what is admitted with an id, such as "skald/0123".
func doorKey(id string) table.Key { return table.Key{Partition: doorPartition, Sort: id} }

// Asking is somebody who was refused at a door.
type Asking struct {
	ID          string
	From        string // the network address of the last time
	First, Last time.Time
	Times       int
}

const (
	maxAsking = 200
	// askAgain is how often the log says that the same one has asked, and maxSaid how many lines a
	// minute are about all of them: ids cost a stranger nothing.
	askAgain = time.Hour
	maxSaid  = 60
)

// asking are those who were refused.
type asking struct {
	mu   sync.Mutex
	by   map[string]*askedOnce
	said rate.Window
}

type askedOnce struct {
	Asking
	said  time.Time
	shown bool
}

// note remembers somebody, and reports whether to say so. When there are too many, the one that has not asked
// for the longest is forgotten.
func (a *asking) note(id, from string, now time.Time, shown bool) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.by == nil {
		a.by = map[string]*askedOnce{}
	}
	x := a.by[id]
	if x == nil {
		if len(a.by) >= maxAsking {
			a.forgetOldest()
		}
		x = &askedOnce{Asking: Asking{ID: id, First: now}}
		a.by[id] = x
	}
	x.From, x.Last, x.shown = from, now, shown
	x.Times++
	since := now.Sub(x.said)
	if !x.said.IsZero() && since >= 0 && since < askAgain || !a.said.Take(now, 1, maxSaid) {
		return false
	}
	x.said = now
	return true
}

func (a *asking) forgetOldest() {
	oldest := ""
	for id, x := range a.by {
		if oldest == "" || x.Last.Before(a.by[oldest].Last) {
			oldest = id
		}
	}
	delete(a.by, oldest)
}

func (a *asking) forget(id string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.by, id)
}

func (a *asking) all() (all []Asking) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, x := range a.by {
		if x.shown {
			all = append(all, x.Asking)
		}
	}
	slices.SortFunc(all, func(a, b Asking) int { return b.Last.Compare(a.Last) })
	return all
}
