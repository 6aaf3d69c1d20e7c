package socket_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"blindpost/internal/util/unixsocket"
	"blindpost/shared/relay/admin/socket"
	"blindpost/shared/table/bolt"
)

func verifyFile(f *os.File) error {
	_, err := bolt.VerifyFile(f)
	return err
}

func TestBackupToVerifiesAnUnlinkedCopyFirst(t *testing.T) {
	folder, _ := relay(t)
	var out bytes.Buffer
	n, sum, err := socket.NewClient(folder).BackupTo(t.Context(), &out, func(f *os.File) error {
		if out.Len() > 0 {
			t.Errorf("%d bytes were written before the copy was verified", out.Len())
		}
		if filepath.Dir(f.Name()) != folder {
			t.Errorf("the copy is %s, want it in %s", f.Name(), folder)
		}
		if _, err := os.Lstat(f.Name()); err == nil && runtime.GOOS != "windows" {
			t.Errorf("SIGKILL would leave %s behind", f.Name())
		}
		return verifyFile(f)
	})
	want := fmt.Sprintf("%x", sha256.Sum256(out.Bytes()))
	if err != nil || n == 0 || n != int64(out.Len()) || sum != want {
		t.Errorf("BackupTo = %d, %s, %v; want %d, %s, nil", n, sum, err, out.Len(), want)
	}
}

func TestBackupToWritesNothingOfABadCopy(t *testing.T) {
	folder, _ := relay(t)
	var out bytes.Buffer
	bad := errors.New("damaged")
	_, _, err := socket.NewClient(folder).BackupTo(t.Context(), &out, func(*os.File) error { return bad })
	if !errors.Is(err, bad) || out.Len() > 0 {
		t.Errorf("BackupTo = %v after %d bytes, want %v after none", err, out.Len(), bad)
	}
}

func TestBackupToEndsWhileItsReaderStalls(t *testing.T) {
	folder, _ := relay(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	r, w := io.Pipe()
	defer r.Close()
	go func() {
		_, _ = r.Read(make([]byte, 1))
		cancel()
	}()
	if _, _, err := socket.NewClient(folder).BackupTo(ctx, w, verifyFile); !errors.Is(err, context.Canceled) {
		t.Errorf("BackupTo = %v, want %v", err, context.Canceled)
	}
}

// A changed byte in a value leaves the structure valid, so only the checksum can notice it.
func TestBackupsRefuseACopyWithTheWrongChecksum(t *testing.T) {
	folder := t.TempDir()
	listener, err := unixsocket.Listen(folder, socket.Name)
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Blindpost-Sha256", fmt.Sprintf("%x", sha256.Sum256([]byte("original"))))
		fmt.Fprint(w, "changed")
	})}
	go server.Serve(listener)
	defer server.Close()

	const want = "its SHA-256 is wrong"
	client := socket.NewClient(folder)
	var out bytes.Buffer
	_, _, err = client.BackupTo(t.Context(), &out, func(*os.File) error { return nil })
	if !strings.Contains(fmt.Sprint(err), want) || out.Len() > 0 {
		t.Errorf("BackupTo = %v after %d bytes, want %q after none", err, out.Len(), want)
	}
	_, err = client.Backup(t.Context(), filepath.Join(folder, "backup"), func(string) error { return nil })
	if !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("Backup = %v, want %q", err, want)
	}
}
