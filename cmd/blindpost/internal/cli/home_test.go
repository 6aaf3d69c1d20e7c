//go:build linux

package cli

import (
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
)

// StateFile follows HOME, unless HOME is empty or is the home folder of another account.
func TestTheStateIsInTheUsersOwnHome(t *testing.T) {
	own := ""
	if account, err := user.LookupId(strconv.Itoa(os.Geteuid())); err == nil {
		own = filepath.Join(account.HomeDir, ".config", "blindpost", "ask.json")
	}
	chosen := t.TempDir()
	homes := map[string]string{"": own, chosen: filepath.Join(chosen, ".config", "blindpost", "ask.json")}
	for _, name := range []string{"root", "mail", "backup", "www-data"} {
		if account, err := user.Lookup(name); err == nil {
			if uid, _ := owner(account.HomeDir); strconv.Itoa(uid) == account.Uid {
				homes[account.HomeDir] = own
			}
		}
	}
	t.Setenv("XDG_CONFIG_HOME", "")
	for home, want := range homes {
		t.Setenv("HOME", home)
		if got := (Env{Environ: os.Environ()}).StateFile("ask"); got != want {
			t.Errorf("with HOME=%s the state is %q, want %q", home, got, want)
		}
	}
}

func TestChildrenDoNotInheritTheSecret(t *testing.T) {
	e := Env{Environ: []string{"BLINDPOST_SECRET=a", "PATH=/bin", "BLINDPOST_SECRET_FILE=b"}}
	if got := e.ChildEnviron(); !slices.Equal(got, []string{"PATH=/bin"}) || !e.HasSecret() {
		t.Errorf("ChildEnviron() = %q for %q, want only PATH, and HasSecret to be true", got, e.Environ)
	}
}
