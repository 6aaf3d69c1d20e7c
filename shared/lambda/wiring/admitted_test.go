package wiring_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"blindpost/internal/aws/admitlist"
	"blindpost/shared/lambda/wiring"
	"blindpost/shared/settings"
)

// The list of ids that may use the relay can be too long for a Lambda variable, so it is also read from a file beside
// the program. The variable takes precedence.
func TestAdmittedComesFromTheFileOrTheVariable(t *testing.T) {
	root := t.TempDir()
	check := func(variable, want string) {
		t.Helper()
		v, err := wiring.Load(append([]string{"LAMBDA_TASK_ROOT=" + root, "BLINDPOST_ADMITTED=" + variable}, minimal...), wiring.Message)
		if got := strings.Join(settings.Admitted.Of(v), ","); err != nil || got != want {
			t.Errorf("Load with BLINDPOST_ADMITTED=%q admits %q (%v), want %q", variable, got, err, want)
		}
	}
	check("", "")
	if err := os.WriteFile(filepath.Join(root, admitlist.File), []byte("aelos/one,aelos/two"), 0o600); err != nil {
		t.Fatal(err)
	}
	check("", "aelos/one,aelos/two")
	check("aelos/one", "aelos/one")
}
