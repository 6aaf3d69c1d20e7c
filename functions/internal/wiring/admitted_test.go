package wiring_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"blindpost/functions/internal/wiring"
	"blindpost/internal/admitlist"
	"blindpost/shared/settings"
)

func TestAdmittedComesFromTheFileOrTheVariable(t *testing.T) {
	root := t.TempDir()
	check := func(variable, want string) {
		t.Helper()
		v, err := wiring.Load(append([]string{"LAMBDA_TASK_ROOT=" + root, "BLINDPOST_ADMITTED=" + variable}, minimal...), wiring.Message)
		if got := strings.Join(settings.Admitted.Of(v), ","); err != nil || got != want {
			t.Errorf("got %q (%v), want %q", got, err, want)
		}
	}
	check("", "")
	if err := os.WriteFile(filepath.Join(root, admitlist.File), []byte("aelos/one,aelos/two"), 0o600); err != nil {
		t.Fatal(err)
	}
	check("", "aelos/one,aelos/two")
	check("aelos/one", "aelos/one")
}
