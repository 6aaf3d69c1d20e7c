//go:build others && linux

package main

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"blindpost/internal/test/harness"
	"blindpost/internal/util/port"
)

// TestRealSSH pairs a phone with other hosts through real OpenSSH. The script starts its own sshd on a loopback port.
func TestRealSSH(t *testing.T) {
	if os.Geteuid() == 0 { // its service would make this directory
		if err := os.MkdirAll("/run/sshd", 0o755); err != nil {
			t.Fatal(err)
		}
	}
	ssh, err := exec.LookPath("ssh")
	if err != nil {
		t.Fatal(err)
	}
	p := harness.Params(harness.Versions{})
	p.Files = []string{filepath.Join("testdata", "sshd.txtar")}
	setUp := p.Setup
	p.Setup = func(env *testscript.Env) error {
		_, open, _ := net.SplitHostPort(port.Reserve(t))
		_, closed, _ := net.SplitHostPort(port.Reserve(t))
		env.Vars = append(env.Vars, "PORT="+open, "CLOSED="+closed, "REAL_SSH="+ssh)
		if err := setUp(env); err != nil {
			return fmt.Errorf("failed to set up the script: %w", err)
		}
		return nil
	}
	testscript.Run(t, p)
}
