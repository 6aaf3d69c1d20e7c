package aelos

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"
)

// view is a boat's picture of its viewers, built from the frames that it has received.
type view struct {
	tags    []string // the ids of the attached viewers
	count   int      // the count in the last viewers frame, or -1
	frames  int      // number of viewers frames
	welcome int      // number of welcome frames
}

// replayFrames builds a view from the frames that a boat received. If strict is set, a repeated
// change fails the test.
func replayFrames(t *testing.T, got []string, strict bool) (v view) {
	t.Helper()
	v.count = -1
	for _, text := range got {
		if strings.HasPrefix(text, `{"t":"welcome"`) {
			v.welcome++
			continue
		}
		var f viewersFrame
		if err := json.Unmarshal([]byte(text), &f); err != nil || f.T != typeViewers {
			t.Fatalf("boat received %s, want welcome or viewers", text)
		}
		if v.welcome == 0 {
			t.Error("viewers comes before welcome")
		}
		for _, a := range f.Attach {
			if !slices.Contains(v.tags, a) {
				v.tags = append(v.tags, a)
			} else if strict {
				t.Errorf("%s attaches twice", a)
			}
		}
		for _, d := range f.Detach {
			i := slices.Index(v.tags, d)
			if i >= 0 {
				v.tags = slices.Delete(v.tags, i, i+1)
			} else if strict {
				t.Errorf("%s detaches and was not there", d)
			}
		}
		v.count = f.Count
		v.frames++
		if strict && f.Count != len(v.tags) {
			t.Errorf("count is %d, the deltas say %d", f.Count, len(v.tags))
		}
	}
	slices.Sort(v.tags)
	return v
}

// wantMatchesRoster checks that the boat's view matches the stored roster, and that the roster is
// settled: no update remains to be posted.
func (w *world) wantMatchesRoster(v view) {
	w.t.Helper()
	var tags []string
	r := w.roster("org", "boat")
	for _, one := range r.Viewers {
		tags = append(tags, one.Tag.String())
	}
	slices.Sort(tags)
	if !slices.Equal(v.tags, tags) || v.count != len(tags) {
		w.t.Errorf("the boat's view has %d viewers, %v, want %v", v.count, v.tags, tags)
	}
	if !r.empty() && (!r.settled(time.Now()) || r.Lease != nil) {
		w.t.Errorf("roster is not settled: %+v", r)
	}
}
