package serve

import (
	"bytes"
	"strings"
	"testing"

	"blindpost/shared/gateway/server"
)

func TestFitDescriptors(t *testing.T) {
	for _, c := range []struct {
		name              string
		conns, perIP      int
		files             uint64
		wantConns, wantIP int
		warns             bool
	}{
		{"no limit known", 0, 100, 0, 0, 100, false},
		{"as many as there is room for", 0, 100, 600, 504, 100, false},
		{"one address gets a quarter", 0, 100, 256, 160, 40, false},
		{"fewer than there is room for", 100, 100, 600, 100, 25, false},
		{"more than there is room for", 10_000, 100, 1024, 928, 100, true},
		{"hardly any", 0, 100, 64, 16, 4, false},
		{"an address has no limit", 0, 0, 600, 504, 0, false},
		{"no limit at all", 0, 100, 1 << 62, 0, 100, false},
	} {
		var out bytes.Buffer
		tr := server.Transport{MaxConns: c.conns, MaxConnsPerIP: c.perIP}
		fitDescriptors(&tr, c.files, textLog(&out))
		if tr.MaxConns != c.wantConns || tr.MaxConnsPerIP != c.wantIP {
			t.Errorf("%s: fitDescriptors allows %d connections and %d per address, want %d and %d", c.name, tr.MaxConns, tr.MaxConnsPerIP, c.wantConns, c.wantIP)
		}
		if warned := strings.Contains(out.String(), "ulimit -n"); warned != c.warns {
			t.Errorf("%s: fitDescriptors logged %q; want a warning: %v", c.name, out.String(), c.warns)
		}
	}
}
