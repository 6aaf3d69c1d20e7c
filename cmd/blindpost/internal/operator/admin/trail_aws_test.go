//go:build !noaws

package admin

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"blindpost/shared/relay/admin"
)

func TestSearchOfAStackSaysWhatMayBeMissing(t *testing.T) {
	since := time.Date(2030, 5, 1, 12, 0, 0, 0, time.UTC)
	trail := admin.Trail{ID: skaldID("3fa9c2d1"), Since: since, Entries: []admin.Trace{}}
	for _, c := range []struct {
		timedOut           bool
		updated            time.Time
		out, note, without string
	}{
		{false, since.Add(-time.Hour), "Nothing has happened", "last ten minutes may be missing", "updated"},
		{true, time.Time{}, "Nothing is known of the time before", "reached back to 2030-05-01 12:00:00 UTC", "Nothing has happened"},
	} {
		var out, notes bytes.Buffer
		call := adminCall{Stdout: &out, Stderr: &notes}
		must(t, reportSearch(call, trail, trailPeers{}, c.timedOut, c.updated))
		if !strings.Contains(out.String(), c.out) || !strings.Contains(notes.String(), c.note) || strings.Contains(out.String()+notes.String(), c.without) {
			t.Errorf("reportSearch printed %q with the notes %q, want %+v", &out, &notes, c)
		}

		out.Reset()
		call.json = true
		must(t, reportSearch(call, trail, trailPeers{}, c.timedOut, c.updated))
		var got admin.Trail
		if err := json.Unmarshal(out.Bytes(), &got); err != nil || got.Entries == nil || !got.Since.Equal(since) {
			t.Errorf("with --json reportSearch printed %q (%v), want only the JSON of %+v", &out, err, trail)
		}
	}
}

// The update may be the one that has turned the log on.
func TestSearchOfAStackIsCompleteOnlySinceAnUpdate(t *testing.T) {
	since := time.Date(2030, 5, 1, 12, 0, 0, 0, time.UTC)
	updated := since.Add(time.Hour)
	for _, c := range []struct {
		entries []admin.Trace
		want    time.Time
	}{
		{nil, updated},
		{[]admin.Trace{{At: updated.Add(time.Minute), What: "accepted"}}, updated},
		{[]admin.Trace{{At: updated.Add(-time.Minute), What: "accepted"}}, since},
	} {
		trail := admin.Trail{ID: skaldID("3fa9c2d1"), Since: since, Entries: c.entries}
		var out, notes bytes.Buffer
		call := adminCall{Stdout: &out, Stderr: &notes}
		must(t, reportSearch(call, trail, trailPeers{}, false, updated))
		if strings.Contains(out.String(), "Nothing has happened") || strings.Contains(notes.String(), "was updated") != c.want.Equal(updated) {
			t.Errorf("with %d entries reportSearch printed %q and the notes %q, want a result since %v", len(c.entries), &out, &notes, c.want)
		}

		out.Reset()
		call.json = true
		must(t, reportSearch(call, trail, trailPeers{}, false, updated))
		var got admin.Trail
		if err := json.Unmarshal(out.Bytes(), &got); err != nil || !got.Since.Equal(c.want) {
			t.Errorf("with --json reportSearch printed %q (%v), want since to be %v", &out, err, c.want)
		}
	}
}

func TestSearchOfAStackNamesAnUnknownPeer(t *testing.T) {
	trail := admin.Trail{ID: skaldID("3fa9c2d1"), Since: time.Date(2030, 5, 1, 12, 0, 0, 0, time.UTC)}
	for _, timedOut := range []bool{false, true} {
		var out, notes bytes.Buffer
		call := adminCall{Stdout: &out, Stderr: &notes, stack: "Blindpost", request: admin.Request{ID: "3fa9", Peer: "Ann's phone"}}
		must(t, reportSearch(call, trail, trailPeers{isPeerUnknown: true}, timedOut, time.Time{}))
		const show = "`blindpost admin show 3fa9 --aws Blindpost`"
		if got := out.String(); !strings.Contains(got, "is unknown") || !strings.Contains(got, show) || strings.Contains(got, "Nothing") {
			t.Errorf("reportSearch printed %q, want that the peer is unknown, and %s", got, show)
		}
		if strings.Contains(notes.String(), "The search stopped") != timedOut {
			t.Errorf("reportSearch printed the notes %q, want one on the time limit: %t", &notes, timedOut)
		}
	}
}
