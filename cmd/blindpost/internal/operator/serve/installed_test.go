package serve

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"os"
	"os/user"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/operator/config"
	"blindpost/internal/util/port"
)

// The default address and the path of the installed file belong to the machine, so packaging/test covers those.
func TestHealthFindsTheInstalledRelay(t *testing.T) {
	answering := func(status int) string {
		s := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }))
		t.Cleanup(s.Close)
		return s.Listener.Addr().String()
	}
	ready, unready := answering(http.StatusOK), answering(http.StatusServiceUnavailable)
	nobody := port.Reserve(t)
	for name, tt := range map[string]struct {
		first, file    string
		named, failure string // the relay on standard error, and a part of the error
	}{
		"ready":              {first: nobody, file: "listen: " + ready, named: ready},
		"not ready":          {first: nobody, file: "listen: " + unready, named: unready, failure: unready},
		"the first answers":  {first: ready, file: "listen: " + unready},
		"the first is ill":   {first: unready, file: "listen: " + ready, failure: unready},
		"the same address":   {first: nobody, file: "listen: " + nobody, failure: nobody},
		"nothing installed":  {first: nobody, failure: nobody},
		"a mistake in there": {first: nobody, file: "lisen: " + ready, failure: "the nearest is listen"},
	} {
		t.Run(name, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "blindpost.yaml")
			if tt.file != "" {
				if err := os.WriteFile(file, []byte(tt.file), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			var stderr bytes.Buffer
			e := cli.Env{Stderr: &stderr}
			first, err := config.ForRelay(e, "", []string{"--listen", tt.first})
			if err != nil {
				t.Fatal(err)
			}
			_, err = askHealthOrInstalled(t.Context(), e, first, file)
			if (err != nil) != (tt.failure != "") || (err != nil && !strings.Contains(err.Error(), tt.failure)) {
				t.Errorf("the error is %v, want one with %q", err, tt.failure)
			}
			want := ""
			if tt.named != "" {
				want = "blindpost health: asking the relay of " + file + ", at " + tt.named + "\n"
			}
			if stderr.String() != want {
				t.Errorf("standard error has %q, want %q", &stderr, want)
			}
		})
	}
}

func TestFilesThatTheServiceCannotRead(t *testing.T) {
	if runtime.GOOS != "linux" || os.Geteuid() != 0 {
		t.Skip("only root on Linux can open files as another user")
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	const id = 4242
	service := &user.User{Username: "service", Uid: "4242", Gid: "4242"}
	dir, err := filepath.EvalSymlinks(t.TempDir())
	must(err)
	must(os.Chmod(filepath.Dir(dir), 0o755))
	must(os.Chmod(dir, 0o755))
	t.Chdir(dir)
	for name, mode := range map[string]os.FileMode{"closed": 0o700, "home": 0o755} {
		must(os.Mkdir(name, mode))
	}
	for name, mode := range map[string]os.FileMode{"public": 0o644, "roots": 0o640, "groups": 0o640, "closed/key": 0o644, "home/key": 0o644} {
		must(os.WriteFile(name, nil, mode))
		must(os.Chmod(name, mode))
	}
	must(os.Chown("groups", 0, id))
	must(os.Symlink("closed/key", "to-closed"))
	must(os.Symlink("home/key", "to-home"))
	for path, want := range map[string]string{
		dir + "/public":     "",
		dir + "/groups":     "",
		dir + "/missing":    "",
		dir + "/roots":      "must be allowed",
		dir + "/closed/key": "must be allowed",
		dir + "/to-closed":  "must be allowed",
		dir + "/home/key":   "its unit hides",
		dir + "/to-home":    "its unit hides",
		"public":            "must be absolute",
	} {
		got := whyUnreadable(service, path, []string{dir + "/home"})
		if (got == "") != (want == "") || !strings.Contains(got, want) {
			t.Errorf("%s: the reason is %q, want %q", path, got, want)
		}
	}
	if _, err := os.ReadFile("closed/key"); err != nil {
		t.Errorf("the process has lost its own access: %v", err)
	}
}
