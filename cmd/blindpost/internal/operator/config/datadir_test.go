package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"blindpost/cmd/blindpost/internal/cli"
)

func TestDataDirIsReadAlone(t *testing.T) {
	for _, c := range []struct{ name, file, environ, flag, want, err string }{
		{name: "default", file: "# nothing\n", want: "blindpost-data"},
		{name: "other mistakes in the file", file: "listen: nowhere\nbogus: 1\ntls-cert: a.pem\ndata-dir: /a\n", want: "/a"},
		{name: "other mistakes in the environment", environ: "BLINDPOST_LISTEN=nowhere BLINDPOST_BOGUS=1 DATA_DIR=/x", file: "data-dir: /a", want: "/a"},
		{name: "merged", file: "<<: [{listen: nowhere}, {<<: {data-dir: /a, bogus: 1}}]\n", want: "/a"},
		{name: "the variable needs no file", file: "[", environ: "BLINDPOST_DATA_DIR=/b", want: "/b"},
		{name: "the flag needs nothing", file: "[", environ: "BLINDPOST_DATA_DIR=/b BLINDPOST_DATADIR=/x", flag: "/c", want: "/c"},
		{name: "no YAML", file: "[", err: "not valid YAML"},
		{name: "twice", file: "data-dir: /a\ndata-dir: /b\n", err: ":2: data-dir: it is already set"},
		{name: "misspelled in the file", file: "datadir: /a\n", err: "the nearest is data-dir"},
		{name: "misspelled in the environment", environ: "BLINDPOST_DATADIR=/a", err: "the nearest is BLINDPOST_DATA_DIR"},
	} {
		file := filepath.Join(t.TempDir(), "relay.yaml")
		if err := os.WriteFile(file, []byte(c.file), 0o600); err != nil {
			t.Fatal(err)
		}
		got, _, err := DataDir(cli.Env{Environ: append(strings.Fields(c.environ), "BLINDPOST_CONFIG="+file)}, "", c.flag)
		if (c.err == "" && (err != nil || got != c.want)) || (c.err != "" && (err == nil || !strings.Contains(err.Error(), c.err))) {
			t.Errorf("%s: DataDir = %q, %v, want %q and the error %q", c.name, got, err, c.want, c.err)
		}
	}
}
