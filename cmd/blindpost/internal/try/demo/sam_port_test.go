//go:build sam

package demo

import (
	"errors"
	"net"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"blindpost/internal/test/emulator/localaws"
	"blindpost/internal/util/port"
	"blindpost/shared/settings/secret"
)

// testMakeNamesATakenPort wants the error to be the first output, because the builds take minutes.
func testMakeNamesATakenPort(t *testing.T) {
	const address = "127.0.0.1:3001"
	const want = address + " must be free"
	occupy(t, address)
	for _, target := range []string{"try-sam", "try-aws"} {
		if out := shell(t, "! make --no-print-directory "+target+" 2>&1"); !strings.HasPrefix(out, want) {
			t.Errorf("make %s prints %q, want it to begin with %q", target, out, want)
		}
	}
}

// testOpenNamesATakenPort has a program take SAM's port during the builds.
func testOpenNamesATakenPort(t *testing.T) {
	address := port.Reserve(t)
	occupy(t, address)
	secretFile := filepath.Join(t.TempDir(), "callback-secret")
	_, secretErr := secret.EnsureFile(secretFile)
	sam, samErr := localaws.NewSAM(repository, address)
	dynamo, dynamoErr := localaws.StartDynamo(repository)
	if err := errors.Join(secretErr, samErr, dynamoErr); err != nil {
		t.Fatal(err)
	}
	defer dynamo.Close()
	_, err := localaws.Open(localaws.Options{SAM: sam, Dynamo: dynamo, SecretFile: secretFile})
	if want := address + " must be free"; err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("Open = %v, want an error with %q", err, want)
	}
}

// occupy listens on an address until the test ends, unless another program already does.
func occupy(t *testing.T, address string) {
	t.Helper()
	l, err := net.Listen("tcp", address)
	if errors.Is(err, syscall.EADDRINUSE) {
		return
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
}
