//go:build !race

package server

import (
	"bufio"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/gobwas/ws"
)

// Measuring needs /proc, and a build as it runs in production.

const idleConns = 2000

// The bounds of the product, in bytes of resident memory per idle connection.
const (
	idlePlainMax = 3 << 10
	idleTLSMax   = 14 << 10
)

// footprint is the resource usage that the child process reports.
type footprint struct{ resident, heap, stack, goroutines int }

// measureIdle returns the cost of one idle connection, before and after garbage collection.
func measureIdle(t testing.TB, mode string) (atOnce, settled footprint) {
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), idleChildEnv+"="+mode)
	cmd.Stderr = os.Stderr
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() {
		_ = in.Close() // makes the child exit
		_ = cmd.Wait()
	}()
	lines := bufio.NewReader(out)
	line, err := lines.ReadString('\n')
	if err != nil {
		t.Fatal(err)
	}
	addr, err := net.ResolveTCPAddr("tcp", strings.TrimSpace(line))
	if err != nil {
		t.Fatal(err)
	}
	ask := func(how string) (f footprint) {
		t.Helper()
		if _, err := fmt.Fprintln(in, how); err != nil {
			t.Fatal(err)
		}
		line, err := lines.ReadString('\n')
		if err != nil {
			t.Fatal(err)
		}
		if _, err := fmt.Sscan(line, &f.resident, &f.heap, &f.stack, &f.goroutines); err != nil {
			t.Fatal(err)
		}
		return f
	}
	_, clientTLS := testCert()
	clientTLS = clientTLS.Clone()
	clientTLS.InsecureSkipVerify = true // the child has a certificate of its own
	open := func() net.Conn {
		var p *rawPeer
		if mode == "TLS" {
			p = upgraded(t, dialTLS(t, addr, clientTLS))
		} else {
			p = dialRaw(t, addr)
		}
		p.send(binaryMsg(repeat(idleMessage)))
		p.want(ws.OpBinary, string(make([]byte, idleAnswer)))
		p.send(clientPong(p.wantPing()))
		return p.Conn
	}
	for range 20 { // warm up, so that one-time allocations are not counted
		_ = open().Close()
	}
	before := ask("settle")
	conns := make([]net.Conn, idleConns)
	for i := range conns {
		conns[i] = open()
	}
	each := func(f footprint) footprint {
		return footprint{
			(f.resident - before.resident) / idleConns, (f.heap - before.heap) / idleConns,
			(f.stack - before.stack) / idleConns, (f.goroutines - before.goroutines),
		}
	}
	// Idle workers end at the next tick. Only the keep-alive timer and the poller keep their
	// goroutines.
	for start := time.Now(); ; time.Sleep(10 * time.Millisecond) {
		atOnce = each(ask("now"))
		if atOnce.goroutines <= 3 {
			break
		}
		if time.Since(start) > 10*time.Second {
			t.Errorf("%s: %d connections have %d goroutines, want at most 3", mode, idleConns, atOnce.goroutines)
			break
		}
	}
	settled = each(ask("settle"))
	for _, c := range conns {
		_ = c.Close()
	}
	return atOnce, settled
}

func TestIdleMemory(t *testing.T) {
	if testing.Short() {
		t.Skip("measures memory")
	}
	for mode, limit := range map[string]int{"plain": idlePlainMax, "TLS": idleTLSMax} {
		t.Run(mode, func(t *testing.T) {
			atOnce, settled := measureIdle(t, mode)
			t.Logf("bytes per idle connection: resident %d (heap %d, stack %d); before the garbage is collected %d",
				settled.resident, settled.heap, settled.stack, atOnce.resident)
			if settled.resident > limit {
				t.Errorf("an idle connection takes %d bytes, want at most %d", settled.resident, limit)
			}
		})
	}
}

// BenchmarkIdleMemory reports the same numbers.
func BenchmarkIdleMemory(b *testing.B) {
	for _, mode := range []string{"plain", "TLS"} {
		b.Run(mode, func(b *testing.B) {
			for range b.N {
				atOnce, settled := measureIdle(b, mode)
				b.ReportMetric(float64(settled.resident), "resident-B/conn")
				b.ReportMetric(float64(settled.heap), "heap-B/conn")
				b.ReportMetric(float64(settled.stack), "stack-B/conn")
				b.ReportMetric(float64(atOnce.resident), "uncollected-B/conn")
			}
		})
	}
}
