package server

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/internal/test/contract/gatewaytest"
)

// The server warns once about a proxy that cuts connections after 20 s of silence. Disconnects at
// random times, simultaneous disconnects and clean closes cause no warning.
func TestProxyThatCutsWhatIsSilent(t *testing.T) {
	at := func(seconds ...float64) (out []time.Duration) {
		for _, s := range seconds {
			out = append(out, time.Duration(s*float64(time.Second)))
		}
		return out
	}
	for _, k := range []struct {
		name     string
		silences []time.Duration
		together bool
		politely bool
		said     int
	}{
		{name: "cuts", silences: at(20, 20.3, 19.8, 20, 20, 20.1, 20, 20, 20, 20, 20, 20, 20, 20, 20, 20, 20, 20), said: 1},
		{name: "by chance", silences: at(20, 20, 4, 9, 20, 20, 20, 11, 20, 20, 20, 20, 28, 20, 20, 20)},
		{name: "all at once", silences: at(20, 20, 20, 20, 20, 20, 20, 20, 20, 20, 20, 20), together: true},
		{name: "with a close", silences: at(20, 20, 20, 20, 20, 20, 20, 20, 20, 20, 20, 20), politely: true},
		{name: "at once", silences: at(1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1)},
	} {
		t.Run(k.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var out bytes.Buffer
				_, dial := bubble(t, gatewaytest.NewRecorder(), func(o *Options) { o.Logger = slog.New(slog.NewTextHandler(&out, nil)) })
				var peers []*rawPeer
				for _, silence := range k.silences {
					p := dial()
					peers = append(peers, p)
					if k.together {
						continue
					}
					time.Sleep(silence)
					if k.politely {
						p.send(clientClose(1000, ""))
						synctest.Wait()
					}
					p.Close()
					synctest.Wait()
				}
				if k.together {
					time.Sleep(k.silences[0])
					for _, p := range peers {
						p.Close()
					}
				}
				synctest.Wait()
				if n := strings.Count(out.String(), "cutting them"); n != k.said {
					t.Errorf("warned %d times, want %d: %s", n, k.said, out.String())
				}
				if k.said > 0 && !strings.Contains(out.String(), "silence=20s") {
					t.Errorf("the log has %q, want silence=20s", out.String())
				}
			})
		})
	}
}
