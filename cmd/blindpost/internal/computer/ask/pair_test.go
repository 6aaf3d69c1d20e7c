//go:build unix

package ask

import (
	"os"
	"strings"
	"testing"

	"blindpost/internal/test/harness"

	"blindpost/internal/test/rig"
	"blindpost/internal/util/port"
	"blindpost/shared/client/skald"
)

func TestPairStoresOnlyWhatWorks(t *testing.T) {
	t.Parallel()
	c := newComputer(t)
	cert := c.behind(&liar{})

	// One file with key and certificate, which is gone afterwards.
	both := cert.Cert + ".both"
	if err := os.WriteFile(both, append(must(os.ReadFile(cert.Key)), must(os.ReadFile(cert.Cert))...), 0o600); err != nil {
		t.Fatal(err)
	}
	pair := c.start("pair", "--relay", c.url, "--ca", both, "--yes", "--name", "phone")
	c.newPhone(harness.PhoneOptions{}).Scan(pair)
	pair.Ends(0)
	if err := os.Remove(both); err != nil || strings.Contains(string(must(os.ReadFile(c.state()+".conf"))), "PRIVATE") {
		t.Errorf("the settings contain the private key, or removing its file failed: %v", err)
	}

	c.start("pair", "--relay", "wss://"+port.Reserve(t)).Ends(1, "remove them first")
	c.start("pair", "--ca", cert.Key).Ends(1, "no certificate")
	c.start("pair", "--ca", rig.NewCertificate(t).Cert).Ends(1, "not trusted")
	c.start("notify", "with the old settings").Ends(0)
	c.stopDaemon()
	c.start("notify", "after a restart").Ends(0)

	if _, err := skald.ParsePairingQR([]byte(c.start("pair", "--code").Prints(`\{.*\}\n`))); err != nil {
		t.Error(err)
	}
	c.stopDaemon()
	if err := os.Truncate(c.state(), 0); err != nil {
		t.Fatal(err)
	}
	c.start("notify", "with an emptied state").Ends(statusFailed, "is empty, although phones were paired")
	for _, args := range [][]string{{"--name="}, {"--computer=a\nb"}, {"--relay="}, {"--app-url=http://app.example/"}, {"--app-url=https://a.example/#x"}, {"--code", "--app-url=https://a.example/"}, {"word"}} {
		c.start(append([]string{"pair"}, args...)...).Ends(statusMisuse)
	}
}

func TestAppOf(t *testing.T) {
	for relay, want := range map[string]string{
		"wss://relay.example/v1/ws":         "https://relay.example/app/",
		"wss://relay.example:8/a/v1/ws?x=1": "https://relay.example:8/a/app/",
		"ws://localhost:1/v1/ws":            "http://localhost:1/app/",
	} {
		if got := appOf(relay); got != want {
			t.Errorf("appOf(%s) = %s, want %s", relay, got, want)
		}
	}
}
