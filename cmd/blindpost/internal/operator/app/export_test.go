package app

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"blindpost/cmd/blindpost/internal/cli"
)

func run(t *testing.T, args ...string) (status int, output string) {
	var out strings.Builder
	return Run(t.Context(), cli.Env{Stdout: &out, Stderr: &out}, args), out.String()
}

func TestExportReplacesAnEarlierOne(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "site")
	for _, relay := range []string{"wss://old.example", "wss://new.example"} {
		if status, output := run(t, "export", dir, "--relay", strings.Replace(relay, "wss://new", "new", 1)+"/"); status != 0 {
			t.Fatalf("export exited with %d, want 0: %s", status, output)
		}
		page, err := os.ReadFile(filepath.Join(dir, "index.html"))
		if err != nil || !strings.Contains(string(page), "connect-src "+relay+";") {
			t.Errorf("the page does not name %s: %v\n%s", relay, err, page)
		}
	}
}

func TestFailedExportLeavesTheEarlierPage(t *testing.T) {
	dir := t.TempDir()
	const earlier = `<meta name="relay" content="wss://old.example">`
	if err := os.WriteFile(filepath.Join(dir, "index.html"), []byte(earlier), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(filepath.Join(dir, "start-1.js"), 0o700); err != nil { // it is in the way of a file
		t.Fatal(err)
	}
	status, output := run(t, "export", dir, "--relay", "wss://new.example")
	if page, _ := os.ReadFile(filepath.Join(dir, "index.html")); status != 1 || string(page) != earlier {
		t.Errorf("export = status %d, %q, and left a page of %d bytes; want status 1 and the earlier page", status, output, len(page))
	}
}

func TestExportReportsAsJSON(t *testing.T) {
	dir := t.TempDir()
	status, output := run(t, "export", dir, "--relay", "wss://a/v1/ws", "--json")
	var r struct {
		Folder string
		Files  []string
	}
	if err := json.Unmarshal([]byte(output), &r); err != nil || status != 0 || r.Folder != dir || !slices.Contains(r.Files, "index.html") {
		t.Errorf("export --json = status %d, decoding error %v, %s; want status 0, the folder and its files", status, err, output)
	}
}

func TestExportRefusals(t *testing.T) {
	site := t.TempDir()
	page := filepath.Join(site, "index.html")
	if err := os.WriteFile(page, []byte("mine"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		args   []string
		status int
		want   string
	}{
		{nil, 2, "only operation"},
		{[]string{"export", "--relay", "wss://a"}, 2, "one folder"},
		{[]string{"export", site}, 2, "--relay is missing"},
		{[]string{"export", site, "--relay", "ws://a"}, 2, "must be wss://"},
		{[]string{"export", site, "--relay", "a b"}, 2, "invalid relay URL"},
		{[]string{"export", "--relay", "wss://a", site}, 1, "neither empty"},
		{[]string{"export", "--help"}, 0, "Usage:"},
	} {
		if status, output := run(t, c.args...); status != c.status || !strings.Contains(output, c.want) {
			t.Errorf("export %q = status %d, %q, want %d and %q", c.args, status, output, c.status, c.want)
		}
	}
	if kept, _ := os.ReadFile(page); string(kept) != "mine" {
		t.Errorf("the folder's own page is now %q, want it unchanged", kept)
	}
}

func TestExportRefusesAHugePage(t *testing.T) {
	site := t.TempDir()
	page := filepath.Join(site, "index.html")
	if err := errors.Join(os.WriteFile(page, []byte(`<meta name="relay"`), 0o600), os.Truncate(page, 4<<30)); err != nil {
		t.Fatal(err)
	}
	if status, output := run(t, "export", site, "--relay", "wss://a"); status != 1 || !strings.Contains(output, "nor an earlier export") {
		t.Errorf("export over a page of 4 GiB = status %d, %q, want status 1 and the cause", status, output)
	}
}
