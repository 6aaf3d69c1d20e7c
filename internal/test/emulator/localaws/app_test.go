//go:build aws && browser

package localaws_test

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"blindpost/internal/test/emulator/localaws"
	"blindpost/internal/test/rig"
	"blindpost/internal/util/port"
)

// The web app works in Firefox against the compiled Lambda functions, with frames passing through SQS.
// The scenario is in internal/app/webapp/test/app.test.mjs.
func TestAppInFirefox(t *testing.T) {
	cert := rig.NewCertificate(t)
	pushService := port.Reserve(t)
	f := open(t, plan{
		ingress: true,
		stack:   localaws.Options{Env: []string{"BLINDPOST_WEB_PUSH_HOSTS=" + pushService, "SSL_CERT_FILE=" + cert.Cert}},
		cert:    &cert,
	})
	_, pushPort, err := net.SplitHostPort(pushService)
	if err != nil {
		t.Fatal(err)
	}
	scenario := exec.CommandContext(t.Context(), "node", "--test-reporter=spec", filepath.Join(tree, "internal/app/webapp/test/app.test.mjs"), "firefox-esr")
	scenario.Env = append(os.Environ(), "APP_TEST_RELAY="+f.Address, "APP_TEST_PUSH_PORT="+pushPort,
		"APP_TEST_CERT="+cert.Cert, "APP_TEST_KEY="+cert.Key, "APP_TEST_BINARY="+filepath.Join(binaries, "blindpost"))
	output, err := scenario.CombinedOutput()
	t.Logf("%s", output)
	if err != nil {
		t.Fatal(err)
	}
}
