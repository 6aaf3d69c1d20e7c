package admission

import (
	"context"
	"slices"
	"sync"
	"time"

	"blindpost/internal/util/rate"
)

// Request is an id that was refused.
type Request struct {
	ID          string
	From        string // the IP address of the last attempt
	First, Last time.Time
	Times       int
}

// Ids cost an attacker nothing, so both the list and its log lines are bounded.
const (
	maxRecent       = 200
	reportEvery     = time.Hour // for one id
	reportsInMinute = 60        // for all ids
)

// recentRequests are the requests that this process has refused. In a single-process relay they are
// also the pendingList, which stays in memory so that unknown clients cannot fill the disk.
type recentRequests struct {
	mu      sync.Mutex
	byID    map[string]*recentRequest
	reports rate.Window
}

type recentRequest struct {
	Request
	reported time.Time
	listed   bool
}

// record remembers a request, and returns whether to report it. When the list is full, the id that
// has been quiet for the longest is dropped.
func (r *recentRequests) record(id, from string, now time.Time, listed bool) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	x := r.byID[id]
	if x == nil {
		if len(r.byID) >= maxRecent {
			r.dropOldest()
		}
		x = &recentRequest{ID: id, First: now}
		r.byID[id] = x
	}
	x.From = from
	x.Last = now
	x.listed = listed
	x.Times++
	since := now.Sub(x.reported)
	recentlyReported := !x.reported.IsZero() && since >= 0 && since < reportEvery
	if recentlyReported {
		return false
	}
	if !r.reports.Take(now, 1, reportsInMinute) {
		return false
	}
	x.reported = now
	return true
}

func (r *recentRequests) dropOldest() {
	oldest := ""
	for id, x := range r.byID {
		if oldest == "" || x.Last.Before(r.byID[oldest].Last) {
			oldest = id
		}
	}
	delete(r.byID, oldest)
}

func (r *recentRequests) forget(id string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.byID, id)
}

func (*recentRequests) add(context.Context, string, string) {} // record has done so

func (r *recentRequests) remove(_ context.Context, id string) error {
	r.forget(id)
	return nil
}

func (r *recentRequests) list(context.Context) (all []Request, _ error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, x := range r.byID {
		if x.listed {
			all = append(all, x.Request)
		}
	}
	slices.SortFunc(all, func(a, b Request) int { return b.Last.Compare(a.Last) })
	return all, nil
}
