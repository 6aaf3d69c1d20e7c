package admin

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"blindpost/shared/table/move"
)

func TestProgress(t *testing.T) {
	var out strings.Builder
	at := time.Unix(0, 0)
	p := &progress{w: &out, updated: at, now: func() time.Time { at = at.Add(time.Second / 4); return at }}
	p.show("reading", 1, 0)
	for i := range 80 {
		p.show("copying", i+1, 80)
	}
	p.end()
	const want = `reading             1 items, 4/s
copying             [########        ] 40 of 80, 4/s, 10s left
copying             [################] 80 of 80, 4/s, 0s left
`
	if out.String() != want {
		t.Errorf("progress printed\n%s\nwant\n%s", &out, want)
	}
}

func TestMigrateReportsAsJSON(t *testing.T) {
	var out strings.Builder
	var s migrateSettings
	must(t, s.flags().Parse([]string{"--json"}))
	must(t, s.report(&out, move.Result{Copied: 2, Items: 3}))
	var r struct{ Copied, Items int }
	if err := json.Unmarshal([]byte(out.String()), &r); err != nil || r.Copied != 2 || r.Items != 3 {
		t.Errorf("the report (decoding error %v) is %s, want 2 copied of 3 items", err, &out)
	}
}
