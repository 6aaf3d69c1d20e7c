package serve

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/operator/localrelay"
)

func TestTheLogUnderLaunchdIsBounded(t *testing.T) {
	for job, rotated := range map[string]bool{localrelay.LaunchdLabel: true, "another.job": false} {
		home := t.TempDir()
		path := localrelay.LaunchdLog(home)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		log, err := os.Create(path)
		if err != nil {
			t.Fatal(err)
		}
		defer log.Close()
		log.WriteString(strings.Repeat("x", 2*maxLaunchdLog) + "last line")
		e := cli.Env{Stdout: io.Discard, Stderr: log, Environ: []string{"HOME=" + home, "XPC_SERVICE_NAME=" + job}}
		Run(t.Context(), e, []string{"--no-such-flag"})

		now, _ := os.ReadFile(path)
		before, _ := os.ReadFile(path + ".1")
		if strings.HasPrefix(string(now), "blindpost: ") != rotated || strings.HasSuffix(string(before), "last line") != rotated || len(before) > maxLaunchdLog {
			t.Errorf("under %s, the log has %d bytes and its predecessor %d; want a rotation: %v", job, len(now), len(before), rotated)
		}
	}
}
