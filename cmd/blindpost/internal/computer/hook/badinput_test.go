//go:build unix

package hook

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"blindpost/cmd/blindpost/internal/computer/agents"
)

func TestInstallRefusesAPathThatIsNotUTF8(t *testing.T) {
	for _, a := range agents.All() {
		h := newHome(t)
		said := h.hook(1, "", "install", a.ID, "--state", filepath.Join(h.dir, "caf\xe9", "state.json"))
		if !strings.Contains(said, `caf\xe9`) || !strings.Contains(said, "UTF-8") || exists(a.Path(h.env())) {
			t.Errorf("install %s said %q, want the path and the cause, and no settings file", a.ID, said)
		}
	}
}

func TestHugeSettingsAreRefused(t *testing.T) {
	for _, a := range agents.All() {
		h := newHome(t)
		file := a.Path(h.env())
		h.check(os.MkdirAll(filepath.Dir(file), 0o700))
		h.check(os.WriteFile(file, nil, 0o600))
		h.check(os.Truncate(file, 4<<30))
		if said := strings.Join(Broken(h.env()), "\n"); !strings.Contains(said, "the limit is 16 MiB") {
			t.Errorf("Broken with settings of 4 GiB for %s = %q, want the limit", a.ID, said)
		}
		for _, verb := range []string{"install", "uninstall"} {
			if said := h.hook(1, "", verb, a.ID); !strings.Contains(said, "the limit is 16 MiB") {
				t.Errorf("%s %s with settings of 4 GiB said %q, want the limit", verb, a.ID, said)
			}
		}
	}
}
