package scenarios

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	knockpeer "blindpost/shared/client/agentknock"
)

// Two minutes after a device is deleted, its push token and payloads are gone from the database
// file. Its address and its clients' ids are gone once the pairing attempts have expired.
func TestAgentknockDeletedIsNotInTheFile(t *testing.T) {
	withPairedRelay(t, func(t *testing.T, env *pairedRelay) {
		payload := strings.Repeat("c2VjcmV0IG9mIGFuIGV4Y2hhbmdl", 100)
		env.Secrets.Add("a payload", []byte(payload[:64]))
		c := env.dialClient()
		x := env.newExchange()
		f := x.message(knockpeer.Request)
		f.Payload = json.RawMessage(`{"sealed":"` + payload + `"}`)
		c.send(f)
		c.want(x.ack(knockpeer.Request))
		wantInFile := func(want bool, what, secret string) {
			t.Helper()
			file, err := os.ReadFile(filepath.Join(env.Cfg.DataDir, "blindpost.db"))
			if err != nil {
				t.Fatal(err)
			}
			if got := bytes.Contains(file, []byte(secret)); got != want {
				t.Errorf("%s is in the file: %v, want %v", what, got, want)
			}
		}
		content := func(want bool) {
			t.Helper()
			wantInFile(want, "the push token", "the-fid-of-the-phone")
			wantInFile(want, "a payload", payload[:64])
		}
		names := func(want bool) {
			t.Helper()
			wantInFile(want, "the address", env.address)
			wantInFile(want, "the client's id", env.client.ID)
		}
		content(true)
		names(true)
		if err := env.device.Delete(t.Context()); err != nil {
			t.Fatal(err)
		}
		env.Sleep(2*time.Minute + 5*time.Second)
		content(false)
		env.Sleep(knockLimits.PairingTTL)
		names(false)
	})
}
