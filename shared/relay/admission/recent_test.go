package admission

import (
	"strconv"
	"testing"
	"time"
)

var noon = time.UnixMilli(1_800_000_000_000)

func TestRequestIsReportedOnceAnHour(t *testing.T) {
	r := &recentRequests{byID: map[string]*recentRequest{}}
	for _, x := range []struct {
		hours time.Duration
		want  bool
	}{{0, true}, {0, false}, {1, true}, {-1, true}} { // the last is a clock that was set back
		if got := r.record("a", "", noon.Add(x.hours*time.Hour), true); got != x.want {
			t.Errorf("record at hour %d = %v, want %v", x.hours, got, x.want)
		}
	}
}

func TestLatestRequestIsListedFirst(t *testing.T) {
	r := &recentRequests{byID: map[string]*recentRequest{}}
	for i := range 20 {
		r.record(strconv.Itoa(i), "", noon.Add(-time.Duration(i)), true)
	}
	all, _ := r.list(t.Context())
	for i, x := range all[:20] {
		if x.ID != strconv.Itoa(i) {
			t.Errorf("list()[%d].ID = %s, want %d", i, x.ID, i)
		}
	}
}
