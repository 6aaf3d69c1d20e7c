//go:build !noaws

package admin

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"blindpost/cmd/blindpost/internal/cli"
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
		{false, since.Add(time.Hour), "Nothing has happened", "updated at 2030-05-01 13:00:00 UTC", "stopped"},
		{true, time.Time{}, "The time before that was not searched", "stopped after two minutes, at 2030-05-01 12:00:00 UTC", "Nothing has happened"},
	} {
		var out, notes bytes.Buffer
		call := adminCall{Env: cli.Env{Stdout: &out, Stderr: &notes}}
		must(t, reportSearch(call, trail, c.timedOut, c.updated))
		if !strings.Contains(out.String(), c.out) || !strings.Contains(notes.String(), c.note) || strings.Contains(out.String()+notes.String(), c.without) {
			t.Errorf("reportSearch printed %q with the notes %q, want %+v", &out, &notes, c)
		}

		out.Reset()
		call.json = true
		must(t, reportSearch(call, trail, c.timedOut, c.updated))
		var got admin.Trail
		if err := json.Unmarshal(out.Bytes(), &got); err != nil || got.Entries == nil || !got.Since.Equal(since) {
			t.Errorf("with --json reportSearch printed %q (%v), want only the JSON of %+v", &out, err, trail)
		}
	}
}
