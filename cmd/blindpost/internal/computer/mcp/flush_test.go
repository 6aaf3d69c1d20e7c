//go:build unix

package mcp

import (
	"bufio"
	"encoding/json"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
	"blindpost/cmd/blindpost/internal/computer/daemon/statefile"
)

// mockProcess returns a state whose background process answers each operation with its reply.
func mockProcess(t *testing.T, replies map[ipc.Operation]ipc.Reply) (state string) {
	p, err := statefile.Find(filepath.Join(t.TempDir(), "ask.json"))
	if err != nil {
		t.Fatal(err)
	}
	settings := []byte(`{"relay":"wss://relay.invalid"}`)
	if err := errors.Join(os.WriteFile(p.Path(), nil, 0o600), os.WriteFile(p.ConfigFile(), settings, 0o600), p.Prepare()); err != nil {
		t.Fatal(err)
	}
	l, err := p.Listen()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	answer := func(conn net.Conn) {
		defer conn.Close()
		var call ipc.CallHeader
		_ = json.NewDecoder(conn).Decode(&call)
		lines := json.NewEncoder(conn)
		_ = lines.Encode(ipc.Reply{Protocol: ipc.Version})
		_ = lines.Encode(replies[call.Op])
	}
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			answer(conn)
		}
	}()
	return p.Path()
}

func TestTheEndFlushesWhatWasQueued(t *testing.T) {
	left := new(ipc.Outbox)
	left.Waiting = 2
	for isQueued, want := range map[bool]string{
		true:  "blindpost mcp: warning: the outbox still holds 2 notifications, which the relay has not taken\n",
		false: "",
	} {
		state := mockProcess(t, map[ipc.Operation]ipc.Reply{
			ipc.OpNotify: {Done: true, Queued: isQueued},
			ipc.OpFlush:  {Done: true, Outbox: left},
		})
		stdin, client := io.Pipe()
		answers, stdout := io.Pipe()
		go func() {
			defer client.Close()
			_, _ = io.WriteString(client, hello+`{"jsonrpc":"2.0","id":2,"method":"tools/call","params":{"name":"notify","arguments":{"message":"Done"}}}`+"\n")
			for lines := bufio.NewScanner(answers); lines.Scan(); {
				if strings.Contains(lines.Text(), `"id":2,`) {
					return
				}
			}
		}()
		var stderr strings.Builder
		status := Run(t.Context(), cli.Env{Stdin: stdin, Stdout: stdout, Stderr: &stderr}, []string{"--state", state})
		if status != 0 || stderr.String() != want {
			t.Errorf("after a notification with queued=%v, Run = %d and prints %q, want 0 and %q", isQueued, status, stderr.String(), want)
		}
	}
}
