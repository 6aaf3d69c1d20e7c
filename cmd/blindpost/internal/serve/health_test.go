package serve

import (
	"bytes"
	"context"
	"net"
	"strings"
	"testing"
	"time"

	"blindpost/cmd/blindpost/internal/cli"
)

// TestHealth asks a relay whether it is ready, with TLS and behind a proxy, and a port where
// nothing listens.
func TestHealth(t *testing.T) {
	for name, more := range map[string][]string{"self-signed": nil, "behind a proxy": {"--behind-proxy", "192.0.2.0/24"}} {
		t.Run(name, func(t *testing.T) {
			free, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			args := append([]string{"--listen", free.Addr().String(), "--metrics-listen", "off", "--data-dir", t.TempDir(), "--shutdown-spread", "0s"}, more...)
			if err := free.Close(); err != nil {
				t.Fatal(err)
			}
			var out bytes.Buffer
			if status := RunHealth(t.Context(), cli.Env{Stdout: &out, Stderr: &out}, args); status != 1 || !strings.Contains(out.String(), "is not ready: ") {
				t.Errorf("nothing listens, and it says %d, %s", status, &out)
			}
			ctx, stop := context.WithCancel(t.Context())
			ended := make(chan int, 1)
			go func() { var log bytes.Buffer; ended <- Run(ctx, cli.Env{Stdout: &log, Stderr: &log}, args) }()
			status := 1
			for end := time.Now().Add(10 * time.Second); status != 0 && time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
				out.Reset()
				status = RunHealth(t.Context(), cli.Env{Stdout: &out, Stderr: &out}, args)
			}
			if status != 0 || out.String() != "ready\n" {
				t.Errorf("it runs, and is said to be %d, %s", status, &out)
			}
			stop()
			if status := <-ended; status != 0 {
				t.Errorf("serve ended with %d", status)
			}
		})
	}
}
