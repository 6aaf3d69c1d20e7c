package push

import (
	"bytes"
	"encoding/base64"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/internal/util/textfile/textfiletest"
	"blindpost/shared/push"
)

func TestTokenSpellings(t *testing.T) {
	apple, groups := strings.Repeat("0a1b2c3d", 8), strings.Repeat("0a1b2c3d ", 8)
	file := filepath.Join(t.TempDir(), "token")
	for _, c := range []struct {
		platform   push.Platform
		text, want string
	}{
		{push.IOS, apple + "\n", apple},
		{push.IOS, strings.ToUpper(apple), apple},
		{push.IOS, "<" + groups + ">\n", apple},
		{push.IOS, "{length = 32, bytes = 0x" + groups + "}", apple},
		{push.IOS, `"` + apple[:40] + "\n" + apple[40:] + `"`, apple},
		{push.IOS, base64.StdEncoding.EncodeToString(bytes.Repeat([]byte{0x0a, 0x1b, 0x2c, 0x3d}, 8)), apple},
		{push.Android, `"dX-1:APA91bH_x"` + "\n", "dX-1:APA91bH_x"},
	} {
		for form, data := range textfiletest.Forms(c.text) {
			if err := os.WriteFile(file, data, 0o600); err != nil {
				t.Fatal(err)
			}
			for _, name := range []string{file, "-"} {
				if got, err := readToken(cli.Env{Stdin: bytes.NewReader(data)}, name, c.platform); got != c.want || err != nil {
					t.Errorf("readToken(%q as %s from %s) = %q, %v, want %q", c.text, form, name, got, err, c.want)
				}
			}
		}
	}
	for text, cause := range map[string]string{
		"{length = 32, bytes = 0x0a1b2c3d ... 0a1b2c3d }": "abbreviated",
		"dX-1:APA91bH_x":             "--platform android",
		apple[1:]:                    "64 digits",
		apple + "\n" + apple:         "several tokens",
		" \n":                        "empty",
		strings.Repeat("ab", 64<<10): "too large",
	} {
		if _, err := readToken(cli.Env{Stdin: strings.NewReader(text)}, "-", push.IOS); err == nil || !strings.Contains(err.Error(), cause) {
			t.Errorf("readToken(%.70q) = %v, want an error with %q", text, err, cause)
		}
	}
	if _, err := readToken(cli.Env{}, apple, push.IOS); err == nil || strings.Contains(err.Error(), apple) {
		t.Errorf("readToken with the token as the file name = %v, want an error that does not quote it", err)
	}
}
