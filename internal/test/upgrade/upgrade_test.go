// Package upgrade tests that this version can use the files of earlier ones. Each database in
// testdata was written by the binary of the commit that it is named after, which was then killed.
// Its gzip header has the time and the protocols. The files compat_*_test.go are `make
// test-compat`.
package upgrade

import (
	"bytes"
	"compress/gzip"
	"context"
	"flag"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.etcd.io/bbolt"

	"blindpost/internal/test/bubble"
	knock "blindpost/shared/client/agentknock"
	"blindpost/shared/standalone"
	"blindpost/shared/table/bolt"
)

var binary = flag.String("binary", "", "an old binary, named after its commit")

// Today's relay must migrate each old database, keep an unchanged backup of it, and serve its peers and
// messages.
func TestOldFilesAreRead(t *testing.T) {
	paths := must(filepath.Glob("testdata/*.db.gz"))
	if len(paths) == 0 {
		t.Fatal("testdata has no databases")
	}
	for _, path := range paths {
		t.Run(filepath.Base(path), func(t *testing.T) {
			z := must(gzip.NewReader(bytes.NewReader(must(os.ReadFile(path)))))
			var file string
			var before map[string]string
			bubble.In(t, func(t *testing.T, w *bubble.World) {
				w.Loud = true
				w.WantAgrees()
				if pushes := w.Pushes.Take(); len(pushes) != 1 || pushes[0].Token != pushToken {
					t.Errorf("%d pushes, want one to the phone", len(pushes))
				}
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				p := peers{t, ctx, &knock.Relay{
					URL: "ws://localhost", Header: http.Header{"X-Forwarded-Proto": {"https"}, "X-Forwarded-For": {w.NewIP()}},
					DialContext: func(context.Context, string, string) (net.Conn, error) {
						c, _ := w.Pipes.Dial("127.0.0.1")
						return c, nil
					},
				}, z.ModTime}
				p.skaldAfter()
				if strings.Contains(z.Comment, "agentknock") {
					p.knockAfter()
				}
				w.Settle()
				w.WantAgrees()
				if kept := keptCopy(t, file); !maps.Equal(content(kept), before) || !strings.Contains(w.Log.String(), kept) {
					t.Error("the copy is not the old file, or the log does not name it")
				}
			}, func(c *standalone.Config) {
				time.Sleep(time.Until(z.ModTime.Add(30 * time.Second))) // in the bubble, so nothing has expired
				file = filepath.Join(c.DataDir, standalone.DatabaseFile)
				check(os.WriteFile(file, must(io.ReadAll(z)), 0o600))
				must(bolt.Verify(file)) // `admin restore` takes it too
				before = content(file)
			})
		})
	}
}

func keptCopy(t *testing.T, file string) string {
	kept := must(filepath.Glob(file + ".format-*"))
	if len(kept) != 1 {
		t.Fatalf("the copies are %q, want exactly one", kept)
	}
	return kept[0]
}

// content is what all buckets of a file hold.
func content(path string) map[string]string {
	db := must(bbolt.Open(path, 0o600, &bbolt.Options{ReadOnly: true}))
	all := map[string]string{}
	defer db.Close()
	check(db.View(func(tx *bbolt.Tx) error {
		return tx.ForEach(func(name []byte, b *bbolt.Bucket) error {
			return b.ForEach(func(k, v []byte) error { all[string(name)+"/"+string(k)] = string(v); return nil })
		})
	}))
	return all
}
