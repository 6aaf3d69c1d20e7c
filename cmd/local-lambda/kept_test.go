package main

import (
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"

	"blindpost/internal/test/emulator/inprocess"
	"blindpost/internal/util/port"
	"blindpost/shared/table"
)

// keeping returns the options of `make run-lambda`, with a bin folder and a port of the test's own.
func keeping(t *testing.T) options {
	return options{
		blindpost: filepath.Join(t.TempDir(), "blindpost"),
		environ:   []string{"BLINDPOST_TRY_LISTEN=" + port.Reserve(t)},
		stdout:    io.Discard,
		stderr:    io.Discard,
	}
}

func (s *trial) connections() (n int) {
	must(s.t, s.storage.table.Scan(s.ctx, func(it table.Item) error {
		if inprocess.KindOf(it.Key) == "connection" {
			n++
		}
		return nil
	}))
	return n
}

func TestRestartEndsTheConnectionsOfBothFronts(t *testing.T) {
	o := keeping(t)
	start := func() *trial {
		s := &trial{t: t, ctx: t.Context()}
		o.stdout = &s.out
		o.stderr = &s.out
		var err error
		s.server, err = newServer(t.Context(), o)
		must(t, err)
		return s
	}
	first := start()
	first.challenged(first.relayURL(), websocket.MessageText)
	first.challenged(first.front.url(), websocket.MessageBinary)
	first.stack.Close() // as in a crash, the functions hear of no disconnect
	first.close()

	second := start()
	defer second.close()
	if found, left := len(second.storage.dead), second.connections(); found != 2 || left != 0 || second.out.String() != "" {
		t.Errorf("the restart found %d connections, left %d, and printed %q, want 2, 0 and nothing", found, left, second.out.String())
	}
}

func TestDamagedTableNamesTheWayOut(t *testing.T) {
	o := keeping(t)
	s, err := newServer(t.Context(), o)
	must(t, err)
	s.close()
	must(t, os.WriteFile(filepath.Join(s.storage.folder, "table.db"), []byte("no table"), 0o600))
	if _, err := newServer(t.Context(), o); err == nil || !strings.Contains(err.Error(), "To start afresh, run: rm -r ") {
		t.Errorf("newServer() = %v, want the command that starts afresh", err)
	}
}

func TestRunLambdaRebuildsTheCommandsUnlessOnlyAHandlerHasChanged(t *testing.T) {
	rules, err := os.ReadFile("../../mk/aws.mk")
	must(t, err)
	for edited, want := range map[string]bool{
		"shared/lambda/wiring/connect.go":          false,
		"shared/relay/mailbox/push.go":             false,
		"shared/dialect/skald/auth.go":             false,
		"shared/dialect/skald/skaldpb/skald.pb.go": true,
		"shared/client/skald/agent.go":             true,
		"cmd/blindpost/main.go":                    true,
		"go.mod":                                   true,
	} {
		root := t.TempDir()
		write := func(name, text string, age time.Duration) {
			path := filepath.Join(root, name)
			must(t, os.MkdirAll(filepath.Dir(path), 0o700))
			must(t, os.WriteFile(path, []byte(text), 0o700))
			must(t, os.Chtimes(path, time.Time{}, time.Now().Add(-age)))
		}
		rebuilds := func() bool {
			out, err := exec.Command("make", "-C", root, "--dry-run", "run-lambda").CombinedOutput()
			if err != nil {
				t.Fatalf("make: %v\n%s", err, out)
			}
			return strings.Contains(string(out), "packaging/build")
		}
		write("Makefile", "BIN := bin/blindpost\nbuild: ; packaging/build\n"+string(rules), 0)
		for _, name := range []string{"go.mod", "cmd/old.go", "internal/old.go", "shared/old.go"} {
			write(name, "", 2*time.Hour)
		}
		write(edited, "", 0)
		if !rebuilds() {
			t.Error("make run-lambda does not build a missing bin/blindpost")
		}
		write("bin/blindpost", "", time.Hour)
		if got := rebuilds(); got != want {
			t.Errorf("after an edit of %s, make run-lambda rebuilds bin/blindpost: %t, want %t", edited, got, want)
		}
	}
}
