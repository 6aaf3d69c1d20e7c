//go:build long

package upgrade

import (
	"bytes"
	"compress/gzip"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"blindpost/internal/test/rig"
	"blindpost/internal/test/util/transcript"
	"blindpost/internal/util/port"
	knock "blindpost/shared/client/agentknock"
	"blindpost/shared/standalone"
	"blindpost/shared/table/bolt"
)

// An old binary writes a database. After the upgrade it must refuse that file, and still work with
// the backup copy. The database is added to testdata if it is not there yet.
func TestOldBinary(t *testing.T) {
	if *binary == "" {
		t.Fatal("-binary is required: run make test-upgrade")
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	cert := rig.NewCertificate(t)
	r := &rig.Relay{Address: port.Reserve(t), Roots: cert.Roots, Dir: rig.DataDir(t), Log: &transcript.Log{}}
	args := []string{"serve", "--listen", r.Address, "--data-dir", r.Dir, "--metrics-listen", "127.0.0.1:0", "--tls-cert", cert.Cert, "--tls-key", cert.Key}
	process := &rig.Process{Binary: *binary, Args: args}
	r.Run(t, process)
	p := peers{t, ctx, &knock.Relay{URL: "wss://" + r.Address, TLS: r.TLS()}, time.Now().Truncate(time.Second)}
	var packed bytes.Buffer
	z := gzip.NewWriter(&packed)
	z.ModTime = p.at
	z.Comment = "skald"
	p.skaldBefore()
	knocks := bytes.Contains(must(os.ReadFile(*binary)), []byte("dialect/agentknock"))
	if knocks {
		z.Comment += " agentknock"
		p.knockBefore()
	}
	r.Crash()
	file := filepath.Join(r.Dir, standalone.DatabaseFile)
	must(z.Write(must(os.ReadFile(file))))
	check(z.Close())

	check(must(bolt.Open(file, bolt.Options{})).Close(ctx))
	out, err := exec.CommandContext(ctx, *binary, args...).CombinedOutput()
	t.Logf("it says: %s", out)
	if err == nil || ctx.Err() != nil || bytes.Count(out, []byte("\n")) != 1 || !bytes.Contains(out, []byte(" version")) {
		t.Fatalf("the old binary's serve on the migrated file = %v, want a prompt failure with one line about the version", err)
	}
	check(os.Rename(keptCopy(t, file), file))
	r.Kill(t) // starts it again
	p.skaldAfter()
	if knocks {
		p.knockAfter()
	}
	path := "testdata/" + filepath.Base(*binary) + ".db.gz"
	if _, err := os.Stat(path); err != nil && !t.Failed() {
		check(os.WriteFile(path, packed.Bytes(), 0o644))
	}
}
