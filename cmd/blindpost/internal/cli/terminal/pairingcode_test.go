package terminal

import (
	"errors"
	"image/png"
	"io/fs"
	"os"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
	"unicode/utf8"
)

// shortLink has as many digits as the longest short link without a name.
func shortLink(host string) string { return "https://" + host + "/app/#p=" + strings.Repeat("9", 196) }

func TestShortCodeIsWholeInTheWindow(t *testing.T) {
	for host, height := range map[string]int{
		"relay.example.online":                                24,
		"my-work-laptop.tail1a2b3c.ts.net":                    24,
		"a1b2c3d4e5.execute-api.ap-southeast-2.amazonaws.com": 30,
	} {
		var out strings.Builder
		s := &Screen{out: &out, err: &out, Width: 80, draws: true, size: func() (int, int) { return 80, height }}
		s.ShowQRLast([]string{shortLink(host) + strings.Repeat("9", 400), shortLink(host)}, "Scan this with the phone's camera.\n\nIt expires.")()
		lines := strings.Split(out.String(), "\n") // the last is the cursor's
		if len(lines) > height || !strings.HasPrefix(lines[0], "█") || !strings.Contains(out.String(), "█  It expires.\n") {
			t.Errorf("for %s, want a code with its caption within %d lines, got:\n%s", host, height, &out)
		}
		for _, line := range lines {
			if utf8.RuneCountInString(line) >= 80 {
				t.Errorf("%s: a line would wrap: %s", host, line)
			}
		}
	}
}

func TestSmallWindowGetsAPictureAndThenTheCode(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	synctest.Test(t, func(t *testing.T) {
		var out, notes strings.Builder
		var height atomic.Int32
		height.Store(12)
		s := &Screen{out: &out, err: &notes, Width: 80, draws: true, size: func() (int, int) { return 80, int(height.Load()) }}
		stop := s.ShowQRLast([]string{shortLink("relay.example")}, "")
		name := regexp.MustCompile(`picture of it: (.*)\n`).FindStringSubmatch(out.String())
		if name == nil || !strings.Contains(notes.String(), "45 columns and 24 lines") {
			t.Fatalf("ShowQRLast printed %q and %q, want a picture's name and the required window size", &out, &notes)
		}
		file, err := os.ReadFile(name[1])
		if err == nil {
			_, err = png.Decode(strings.NewReader(string(file)))
		}
		if err != nil {
			t.Error(err)
		}
		for _, grown := range []int32{23, 24, 50} {
			height.Store(grown)
			time.Sleep(time.Second)
		}
		stop()
		if lines := strings.Count(out.String(), "\n"); lines != 1+23 {
			t.Errorf("want the code once, for 24 lines:\n%s", &out)
		}
		if _, err := os.Stat(name[1]); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("Stat of the picture after stop = %v, want it to be deleted", err)
		}
	})
}
