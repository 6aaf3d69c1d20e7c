//go:build unix

package main

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"blindpost/internal/test/harness"
	"blindpost/internal/test/skald/hostile"
	"blindpost/shared/client/skald"
)

// serveHostile serves lies, a mock of a malicious relay, over TLS. It returns the relay's URL and certificate.
func serveHostile(t *testing.T, lies *hostile.Relay) (string, *x509.Certificate) {
	server := httptest.NewTLSServer(lies)
	var stepping sync.WaitGroup
	stop := make(chan struct{})
	stepping.Go(func() {
		for pace := time.Tick(2 * time.Millisecond); ; {
			select {
			case <-pace:
				lies.Step()
			case <-stop:
				return
			}
		}
	})
	t.Cleanup(func() {
		close(stop)
		stepping.Wait()
		lies.Close()
		server.Close()
	})
	return "wss" + strings.TrimPrefix(server.URL, "https") + skald.DefaultPath, server.Certificate()
}

// In an introduction, a paired computer ("desk") pairs its phone with a second computer, the host. A malicious relay
// must not be able to substitute its own keys for the phone's or the host's, or to read the marker text.
func TestAHostileRelaySwapsNoKeysOfAnIntroduction(t *testing.T) {
	t.Parallel()
	const marker = "for-the-phone-alone"
	lies := hostile.New(1, marker)
	url, certificate := serveHostile(t, lies)
	home := t.TempDir()
	ca := filepath.Join(home, "relay.crt")
	if err := os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate.Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AddCert(certificate)
	command := func(args ...string) *exec.Cmd {
		cmd := exec.Command("blindpost", args...)
		cmd.Dir = home
		cmd.Env = []string{"HOME=" + home, "PATH=" + os.Getenv("PATH")}
		return cmd
	}
	run := func(args ...string) *harness.Process { return harness.Start(t, command(args...)) }
	t.Cleanup(func() {
		_ = command("daemon", "stop").Run() // one that is left ends when its socket is removed
		_ = command("daemon", "stop", "--state", "host.json").Run()
	})
	phone := harness.NewPhone(t, harness.PhoneOptions{Name: "ann", TLS: &tls.Config{RootCAs: roots}})
	phone.Pair(run("pair", "--yes", "--relay", url, "--ca", ca, "--computer", "desk", "--name", "ann"))
	introduce := func() (*harness.Process, *harness.Phone, harness.Request) {
		pair := run("pair", "--via", "blindpost pair --state host.json --computer "+marker)
		request := phone.Request("desk wants")
		pairing := phone.AcceptIntroduction(request).Present()[0]
		return pair, pairing, request
	}

	// First the relay substitutes its own keys for the phone's. The host must notice, and pair no phone.
	lies.SwapKeys(true)
	pair, _, request := introduce()
	pair.Ends(1, "the relay reported keys that do not match")
	run("notify", "--state", "host.json", marker).Ends(4, "no phone is paired")

	// Then the relay is given the host's public keys. It must still find no frame in which it could replace them.
	code := skald.PairingQR{}
	host := request.Card.Computers[0]
	if code.AgentKey.UnmarshalText([]byte(host.Key)) != nil || code.AgentExchange.UnmarshalText([]byte(host.Exchange)) != nil {
		t.Fatalf("the card has the keys %+v", host)
	}
	code.Namespace = skald.NamespaceOf(code.AgentKey)
	lies.Learn(code)
	lies.SwapKeys(false)
	pair, pairing, request := introduce()
	// An honest relay refuses the phone until the host has let it in. This one would pass its first messages on too early.
	harness.Eventually(t, "the host's list with the phone", func() bool { return lies.Listed(code.Namespace) == 1 })
	pairing.Wake()
	pair.Ends(0)
	if request.Card.Computers[0] != host {
		t.Errorf("the host's keys have changed to %+v", request.Card.Computers[0])
	}
	ask := run("ask", "--state", "host.json", marker)
	pairing.Approve(marker)
	ask.Ends(0)
	if broken := lies.Broken(); len(broken) > 0 {
		t.Errorf("the hostile relay found the violations %q, want none", broken)
	}
}
