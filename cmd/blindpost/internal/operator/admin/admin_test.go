package admin

import (
	"bytes"
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"blindpost/shared/relay/admin"
	"blindpost/shared/standalone"
)

// startWithAdmin starts a relay, and returns its folder and a function that runs `blindpost admin` on it.
func startWithAdmin(t *testing.T) (folder string, ask func(in string, args ...string) (status int, out, err string)) {
	t.Helper()
	r := startRelay(t, nil)
	r.log.With("a", 1).Warn("the roof leaks", "since", "May")
	return r.folder, func(in string, args ...string) (int, string, string) {
		return runAdmin(strings.NewReader(in), append([]string{"--data-dir", r.folder}, args...)...)
	}
}

func TestAdminCommands(t *testing.T) {
	folder, ask := startWithAdmin(t)
	backup := filepath.Join(t.TempDir(), "backup")
	for _, c := range []struct {
		args, in string
		status   int
		out, err string
	}{
		{"", "", 2, "", "missing subcommand; choose one of: overview, list"},
		{"forgit x", "", 2, "", "the nearest is forget"},
		{"show", "", 2, "", "usage: `blindpost admin show ID`"},
		{"revoke a", "", 2, "", "usage: `blindpost admin revoke ID PEER`"},
		{"list a", "", 2, "", "usage: `blindpost admin list`"},
		{"list --aws Blindpost", "", 2, "", "--aws must not be combined with"},
		{"compact --aws Blindpost --data-dir=", "", 2, "", "there is no database file on AWS"},
		{"backup x --aws Blindpost --data-dir=", "", 2, "", "there is no database file on AWS"},
		{"--help", "", 0, "disconnect ID [PEER]", ""},
		{"overview", "", 0, "warn  the roof leaks a=1 since=May", ""},
		{"list", "", 0, "There are no namespaces, devices or boats yet", ""},
		{"check", "", 0, "0 faults", ""},
		{"check --json", "", 0, `"faults": []`, ""},
		{"compact", "", 0, "the database went from", ""},
		{"quota --set members=5,crew:stored-bytes=1MiB", "", 0, "members=5, crew:stored-bytes=1MiB", ""},
		{"quota --set members=,phones=1", "", 1, "", "a quota must be rules such as"},
		{"quota abc --set members=1", "", 1, "", "a rule is for all or for a label"},
		{"trail skald/" + strings.Repeat("a", 64), "", 1, "", "no trail is kept here"},
		{"quota --json", "", 0, `"members=5"`, ""},
		{"show abc", "", 1, "", "unknown id"},
		{"admit aelos/acme", "", 0, "done", ""},
		{"forget acme", "no\n", 2, "", "nothing was done"},
		{"forget acme", "", 2, "", "nothing was done"},
		{"forget acme", "yes\n", 0, "done", ""},
		{"forget abc", "yes\n", 1, "", "unknown id"},
		{"forget abc --yes", "", 1, "", "unknown id"},
		{"purge --yes abc", "", 1, "", "unknown id"},
		{"revoke abc d", "", 1, "", "unknown id"},
		{"backup " + backup, "", 0, "read back and verified", ""},
		{"backup " + backup, "", 1, "", "already exists"},
		{"restore " + backup, "", 1, "", "there is a database in " + folder + " already"},
		{"restore " + backup + ".not --data-dir " + filepath.Join(folder, "new"), "", 1, "", "the backup cannot be opened"},
		{"restore " + backup + " --data-dir " + filepath.Join(folder, "new"), "", 0, "read back and verified", ""},
		{"overview --data-dir " + filepath.Join(folder, "new"), "", 1, "", "no relay is running with the data folder"},
	} {
		status, out, err := ask(c.in, strings.Fields(c.args)...)
		if status != c.status || !strings.Contains(out, c.out) || !strings.Contains(err, c.err) {
			t.Errorf("%s: status %d, want %d\n%s\n%s", c.args, status, c.status, out, err)
		}
	}
	n, err := standalone.Open(standalone.Config{DataDir: filepath.Join(folder, "new"), Limits: standalone.DefaultLimits()})
	if err != nil {
		t.Fatalf("failed to open the restored database: %v", err)
	}
	if err := n.Shutdown(t.Context(), 0); err != nil {
		t.Error(err)
	}
	checkRestoreEdgeCases(t, backup)
}

func TestOverviewTellsAnExpiredCertificateFromAnOverdueOne(t *testing.T) {
	end := time.Date(2027, 1, 3, 12, 0, 0, 0, time.UTC)
	for after, want := range map[time.Duration]string{
		-time.Hour: "ends 2027-01-03: its renewal is overdue",
		time.Hour:  "expired on 2027-01-03: clients refuse the relay",
	} {
		if got := certificateText(admin.Overview{At: end.Add(after), CertificateEnds: &end, CertificateEndsSoon: true}); got != want {
			t.Errorf("certificateText %v after its end = %q, want %q", after, got, want)
		}
	}
}

// docs/relay/relay-reference.md describes every member of the JSON that overview prints.
func TestOverviewIsDescribed(t *testing.T) {
	_, ask := startWithAdmin(t)
	status, out, _ := ask("", "overview", "--json")
	var o map[string]any
	if err := json.Unmarshal([]byte(out), &o); err != nil || status != 0 {
		t.Fatalf("overview --json = status %d, %q (%v), want status 0 and JSON", status, out, err)
	}
	f, err := os.Open("../../../../../docs/relay/relay-reference.md")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	text, err := io.ReadAll(f)
	if err != nil {
		t.Fatal(err)
	}
	names := 0
	var look func(v any, path string)
	look = func(v any, path string) {
		switch v := v.(type) {
		case map[string]any:
			for name, inner := range v {
				at := strings.TrimPrefix(path+"."+name, ".")
				names++
				if !strings.Contains(string(text), "`"+at+"`") {
					t.Errorf("docs/relay/relay-reference.md does not say what `%s` is", at)
				}
				if at != "series" {
					look(inner, at)
				}
			}
		case []any:
			if len(v) > 0 {
				look(v[0], path+"[]")
			}
		}
	}
	look(o, "")
	if names < 25 {
		t.Errorf("only %d names were seen, want at least 25", names)
	}
}

func TestTablesOfQuotaAndTrail(t *testing.T) {
	var out bytes.Buffer
	call := adminCall{Stdout: &out}
	if err := printQuotas(call, admin.Quotas{ID: "skald/a", Use: []admin.Use{{Name: "members", Used: 2}, {Name: "stored-bytes", Used: 9, Limit: 2048}}}); err != nil {
		t.Fatal(err)
	}
	if err := printTrail(call, admin.Trail{Entries: []admin.Trace{{From: "a", To: "b", Message: "7", Bytes: 9, What: "accepted"}, {To: "b", Count: 2, What: "dropped", Why: "purged"}}}); err != nil {
		t.Fatal(err)
	}
	for _, row := range []string{"members 2 none", "stored-bytes 9 bytes 2.0 KB", "a b 7 9 bytes accepted Jan", "- b 2 in all - dropped: purged"} {
		if !strings.Contains(strings.Join(strings.Fields(out.String()), " "), row) {
			t.Errorf("the output lacks the row %q:\n%s", row, &out)
		}
	}
}
