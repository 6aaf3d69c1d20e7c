package admin

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"blindpost/shared/push/webpush"
	"blindpost/shared/standalone"
	"blindpost/shared/table/mem"
)

// Web Push subscriptions are bound to the relay's VAPID key. Restore and migrate must preserve it, or phones get no
// pushes.
func TestTheVAPIDKeyIsCarried(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	// keyIn runs a relay on a folder, which makes a key if it finds none.
	keyIn := func(folder string, meanwhile func(*standalone.Node)) []byte {
		n, err := standalone.Open(standalone.Config{DataDir: folder, Limits: standalone.DefaultLimits(), WebPush: &webpush.Options{}})
		must(err)
		key, err := webpush.New(n.Database(), webpush.Options{}).PublicKey(t.Context())
		must(err)
		meanwhile(n)
		must(n.Shutdown(t.Context(), 0))
		return key
	}
	first := t.TempDir()
	restored := t.TempDir()
	moved := t.TempDir()
	backup := filepath.Join(t.TempDir(), "backup")
	want := keyIn(first, func(n *standalone.Node) {
		var b bytes.Buffer
		_, err := n.Database().Backup(t.Context(), &b)
		must(err)
		must(os.WriteFile(backup, b.Bytes(), 0o600))
	})
	must(adminRestore(t.Context(), adminCall{Stdout: io.Discard, Stderr: io.Discard, file: backup, folder: restored}))

	table := mem.New(time.Now)
	_, err := standalone.Move{DataDir: first, Other: table, Now: time.Now, Progress: func(string, int, int) {}}.Out(t.Context())
	must(err)
	_, err = standalone.Move{DataDir: moved, Other: table, Now: time.Now, Progress: func(string, int, int) {}}.In(t.Context())
	must(err)
	inTable, err := webpush.New(table, webpush.Options{}).PublicKey(t.Context())
	must(err)

	nothing := func(*standalone.Node) {}
	for way, got := range map[string][]byte{"restore": keyIn(restored, nothing), "migrate to a table": inTable, "migrate from a table": keyIn(moved, nothing)} {
		if !bytes.Equal(got, want) {
			t.Errorf("the key has changed with %s", way)
		}
	}
}
