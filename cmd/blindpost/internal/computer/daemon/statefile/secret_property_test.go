//go:build unix

package statefile

import (
	"bytes"
	"crypto/rand"
	"path/filepath"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/shared/client/skald"
)

// exportedSecret returns the secret of a state with one phone.
func exportedSecret(t *testing.T) string {
	p := newPlace(t)
	computer, err := skald.GenerateIdentity(rand.Reader)
	check(t, err)
	phone, err := skald.GenerateIdentity(rand.Reader)
	check(t, err)
	store, err := skald.OpenFileStore(p.state)
	check(t, err)
	peer := skald.Peer{Key: phone.PublicKey(), Exchange: phone.ExchangeKey(), Status: skald.StatusAuthorized}
	check(t, store.Save(skald.State{Role: skald.RoleAgent, Seed: computer.Seed(), Peers: []skald.PeerState{{Peer: peer}}}))
	check(t, store.Close())
	value, _, err := p.Pack([]string{"XDG_CONFIG_HOME=" + filepath.Join(t.TempDir(), "other")})
	check(t, err)
	return value
}

func secretFrom(value string) (*secret, error) {
	return readSecret(cli.Env{Environ: []string{cli.SecretVariable + "=" + value}}, new(SecretFile))
}

func TestASecretSurvivesBeingPasted(t *testing.T) {
	value := exportedSecret(t)
	rapid.Check(t, func(t *rapid.T) {
		pasted := value
		for _, at := range rapid.SliceOfN(rapid.IntRange(0, len(value)), 0, 8).Draw(t, "breaks") {
			pasted = pasted[:at] + rapid.SampledFrom([]string{" ", "\n", "\r\n", "\n\t"}).Draw(t, "space") + pasted[at:]
		}
		quote := rapid.SampledFrom([]string{"", `"`, "'"}).Draw(t, "quote")
		s, err := secretFrom(quote + pasted + quote + "\n")
		if err != nil || s.value != value {
			t.Fatalf("it is read as another secret, or refused: %v", err)
		}
	})
}

func TestADamagedSecretIsRefusedAndNotQuoted(t *testing.T) {
	value := exportedSecret(t)
	whole, err := secretFrom(value)
	check(t, err)
	rapid.Check(t, func(t *rapid.T) {
		from := rapid.IntRange(1, len(value)-1).Draw(t, "from")
		to := rapid.IntRange(from, len(value)).Draw(t, "to")
		s, err := secretFrom(value[:from] + rapid.StringMatching(`[\w-]{0,3}`).Draw(t, "inserted") + value[to:])
		if err == nil {
			// Only the bits that pad the encoding can change without an effect.
			if !bytes.Equal(s.State, whole.State) || s.Config.Relay != whole.Config.Relay {
				t.Fatal("a damaged secret is read as another state")
			}
			return
		}
		for i := len(secretPrefix); i+12 <= len(value); i++ {
			if strings.Contains(err.Error(), value[i:i+12]) {
				t.Fatalf("the error quotes the secret: %v", err)
			}
		}
	})
}
