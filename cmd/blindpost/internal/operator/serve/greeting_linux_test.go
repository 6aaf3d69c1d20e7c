package serve

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/operator/config"
	"blindpost/internal/test/suite"
	"blindpost/internal/test/util/transcript"
)

// openTerminal returns both ends of a new terminal: what a person sees, and what a program
// writes to.
func openTerminal(t *testing.T) (person, program *os.File) {
	t.Helper()
	person, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = person.Close() })
	if err := unix.IoctlSetPointerInt(int(person.Fd()), unix.TIOCSPTLCK, 0); err != nil {
		t.Fatal(err)
	}
	n, err := unix.IoctlGetInt(int(person.Fd()), unix.TIOCGPTN)
	if err != nil {
		t.Fatal(err)
	}
	program, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", n), os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = program.Close() })
	return person, program
}

// TestFirstStart starts a relay and reads what it says: a person at a terminal is greeted, a
// program gets JSON.
func TestFirstStart(t *testing.T) {
	for _, tt := range []struct {
		name     string
		terminal bool
		format   string
		greeted  bool
	}{
		{"terminal", true, "auto", true},
		{"terminal, JSON asked for", true, "json", false},
		{"no terminal", false, "auto", false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			reads, writes := openTerminal(t)
			if !tt.terminal {
				var err error
				if reads, writes, err = os.Pipe(); err != nil {
					t.Fatal(err)
				}
				defer reads.Close()
				defer writes.Close()
			}
			ctx, stop := context.WithCancel(t.Context())
			ended := make(chan int, 1)
			go func() {
				ended <- Run(ctx, cli.Env{Stdout: writes, Stderr: writes}, []string{
					"--listen", "127.0.0.1:0", "--metrics-listen", "off", "--data-dir", t.TempDir(), "--log-format", tt.format, "--shutdown-spread", "0s",
				})
			}()
			lines := bufio.NewScanner(reads)
			var said []string
			for lines.Scan() {
				line := strings.TrimRight(lines.Text(), "\r")
				said = append(said, line)
				if !tt.greeted {
					if err := json.Unmarshal([]byte(line), new(struct{})); err != nil {
						t.Errorf("%q is not JSON", line)
					}
				}
				if strings.Contains(line, " pair --relay ") || strings.Contains(line, "NOT woken") {
					break
				}
			}
			stop()
			if status := <-ended; status != 0 {
				t.Errorf("serve exited with %d after %q, want 0", status, said)
			}
			if !tt.greeted {
				return
			}
			if len(said) < 9 {
				t.Fatalf("the greeting is %q, want at least 9 lines", said)
			}
			for i, want := range []string{
				"Blindpost ", "  Listens   127.0.0.1:", "  Data      ", "  On        Skald, Agentknock, Web Push, for everybody on this computer", "  Off       Aelos ",
				"", "For a demo, open https://localhost:", "To send requests",
			} {
				if got := said[len(said)-9+i]; !strings.HasPrefix(got, want) {
					t.Errorf("line %d of the greeting is %q, it should begin with %q", i+1, got, want)
				}
			}
		})
	}
}

// TestGreeting checks what a relay with other settings says of itself.
func TestGreeting(t *testing.T) {
	v, err := config.Parse([]string{
		"--metrics-listen", "off", "--aelos-secret-file", "x", "--acme-domain", "relay.example", "--push-gateway", "https://push.example", "--push-gateway-token-file", "y",
	}, os.Stdout)
	if err != nil {
		t.Fatal(err)
	}
	var b strings.Builder
	greet(&b, v, cli.Build{Version: "v1"}, addresses{main: &net.TCPAddr{Port: 443}}, config.PushProviders(v, config.NewLog(&b, v)))
	for _, want := range []string{
		"wss://relay.example:443/v1/ws", " pair --relay wss://relay.example\n",
		"Skald, Agentknock, Aelos, Web Push, push through iPhones: ", "metrics are off (--metrics-listen)", "  Off       a phone in the browser (--try)\n",
	} {
		if !strings.Contains(b.String(), want) {
			t.Errorf("the greeting is\n%s\nit should have %q", b.String(), want)
		}
	}
}

// TestCannotListen reads what a person is told whose relay cannot start.
func TestCannotListen(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	for _, tt := range []struct{ flag, address, want string }{
		{"--listen", taken.Addr().String(), "another program is listening on " + taken.Addr().String() + ": stop it, or choose another address"},
		{"--metrics-listen", taken.Addr().String(), "another program is listening on " + taken.Addr().String() + ": stop it, or choose another address"},
		{"--data-dir", "/proc/version", "part of the path is a file, so choose another folder (--data-dir)"},
		{"--listen", "192.0.2.1:8443", "this machine has no address 192.0.2.1:8443: choose one of its own, or only a port"},
	} {
		var log bytes.Buffer
		args := []string{"--listen", "127.0.0.1:0", "--metrics-listen", "off", "--data-dir", t.TempDir(), tt.flag, tt.address}
		if status := Run(t.Context(), cli.Env{Stdout: &log, Stderr: &log}, args); status != 1 {
			t.Errorf("serve %s %s exited with %d, want 1", tt.flag, tt.address, status)
		}
		if !strings.Contains(log.String(), tt.want) {
			t.Errorf("%s %s: the log is %s, it should say %q", tt.flag, tt.address, log.String(), tt.want)
		}
	}
}

// TestSecondProcess reads what a person is told who starts a relay on the folder of another.
func TestSecondProcess(t *testing.T) {
	args := []string{"--listen", "127.0.0.1:0", "--metrics-listen", "off", "--data-dir", t.TempDir(), "--shutdown-spread", "0s"}
	ctx, stop := context.WithCancel(t.Context())
	first := new(transcript.Log)
	ended := make(chan int, 1)
	go func() { ended <- Run(ctx, cli.Env{Stdout: first, Stderr: first}, args) }()
	suite.Eventually(t, 30*time.Second, "the first to serve", func() bool { return strings.Contains(first.String(), `"msg":"serving"`) })
	var log bytes.Buffer
	if status := Run(t.Context(), cli.Env{Stdout: &log, Stderr: &log}, args); status != 1 || !strings.Contains(log.String(), "another process is using it: end that one first, or choose another folder") {
		t.Errorf("the second relay exited with %d, want 1 because the folder is in use: %s", status, &log)
	}
	stop()
	if status := <-ended; status != 0 {
		t.Errorf("the first relay exited with %d, want 0", status)
	}
}
