//go:build unix

package skald

import (
	"bufio"
	"context"
	"fmt"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"
)

// stopping is the environment variable that makes the test binary run an agent and print its events. Its value is
// the relay's URL. The test suspends that child process with SIGSTOP.
const stopping = "BLINDPOST_TEST_STOPPED_AGENT"

const stoppedPong = time.Second

func init() {
	url := os.Getenv(stopping)
	if url == "" {
		return
	}
	a, err := NewAgent(AgentConfig{
		Store: &MemoryStore{}, KeepAlive: 50 * time.Millisecond, PongTimeout: stoppedPong,
		OnEvent: func(_ context.Context, e Event) { fmt.Printf("%T %+v\n", e, e) },
		URL:     url,
	})
	if err == nil {
		err = a.Run(context.Background())
	}
	fmt.Println(err)
	os.Exit(0)
}

// A laptop is suspended while a pong is in transit. On resuming, the timeout has passed but the
// pong is waiting, so the connection stays open.
func TestProcessThatIsStopped(t *testing.T) {
	r := &fakeRelay{t: t, namespaces: map[[32]byte]*fakeNamespace{}}
	s := httptest.NewServer(r)
	defer s.Close()
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), stopping+"=ws"+strings.TrimPrefix(s.URL, "http"))
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	pings := make(chan struct{})
	stopped := make(chan struct{})
	r.misbehave(hooks{pinged: func() {
		select {
		case pings <- struct{}{}:
			<-stopped // hold back the pong until the agent is suspended
		default:
		}
	}})
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	said := make(chan string, 1000)
	go func() {
		for lines := bufio.NewScanner(out); lines.Scan(); {
			said <- lines.Text()
		}
		close(said)
	}()
	for range 3 {
		<-pings
		time.Sleep(stoppedPong / 10) // let the agent finish writing its ping
		_ = cmd.Process.Signal(syscall.SIGSTOP)
		stopped <- struct{}{}
		time.Sleep(2 * stoppedPong)
		_ = cmd.Process.Signal(syscall.SIGCONT)
		time.Sleep(2 * stoppedPong)
	}
	_ = cmd.Process.Kill()
	_ = cmd.Wait()
	connected := 0
	for line := range said {
		switch kind, about, _ := strings.Cut(line, " "); kind {
		case "skald.Connected":
			connected++
		case "skald.Disconnected":
			t.Errorf("the agent disconnected after it was resumed: %s, want it to stay connected", about)
		}
	}
	if connected != 1 {
		t.Errorf("connected %d times, want 1", connected)
	}
	s.CloseClientConnections()
	r.conns.Wait()
}
