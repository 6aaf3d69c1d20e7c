package harness

import (
	"io"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"blindpost/internal/test/rig"
	"blindpost/internal/test/util/gobuild"
	"blindpost/internal/util/port"
)

// Lambda is the local stack of `make run-lambda`: the Lambda functions behind an emulator of API Gateway. Its Stdout has
// a line for each invocation, and its Stderr the functions' log.
type Lambda struct {
	*Process
	// URL is the relay's, with the path /prod. AppURL is the web app's.
	URL, AppURL string
}

// BuildLambda builds the program of the local stack, and returns its path.
func BuildLambda(t testing.TB) string {
	t.Helper()
	binary := filepath.Join(t.TempDir(), "local-lambda")
	gobuild.Program(t, binary, "blindpost/cmd/local-lambda")
	return binary
}

// startLambda starts a local stack on a free port. It serves cert, and trusts a push service that has the same one. env
// has settings of the functions. The test fails if they write a kind of item that functions/README.md lacks.
func startLambda(t testing.TB, binary string, cert rig.Certificate, env, flags []string, log io.Writer) *Lambda {
	t.Helper()
	cmd := exec.Command(binary, flags...) //nolint:gosec // the binary under test
	cmd.Env = slices.Concat([]string{
		"BLINDPOST_LISTEN=" + port.Reserve(t), "BLINDPOST_TLS_CERT=" + cert.Cert, "BLINDPOST_TLS_KEY=" + cert.Key,
		"SSL_CERT_FILE=" + cert.Cert, "TMPDIR=" + t.TempDir(),
		"BLINDPOST_CONNECTIONS_PER_IP=0", // all peers of a test have one address
	}, env)
	l := &Lambda{Process: newProcess(t, "the local stack")}
	cmd.Stdout = io.MultiWriter(&l.Stdout, &l.Output, log)
	cmd.Stderr = io.MultiWriter(&l.Stderr, &l.Output, log)
	l.start(cmd, func() {})
	l.URL = l.Expect(`Relay: +(\S+)\n`)
	l.AppURL = l.Expect(`App: +(\S+)\n`)
	t.Cleanup(func() {
		if strings.Contains(l.Stdout.String(), "unknown item") {
			t.Errorf("the functions wrote a kind of item that functions/README.md lacks:\n%s", l.Stdout.String())
		}
	})
	return l
}
