package attest_test

import (
	"bytes"
	"encoding/pem"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"blindpost/internal/test/emulator/attesttest"
	"blindpost/internal/util/textfile"
	"blindpost/internal/util/textfile/textfiletest"
	"blindpost/shared/dialect/agentknock/attest"
)

func TestRootsThatWillNotDo(t *testing.T) {
	one := attesttest.NewMaker(t, now).PEM()
	var many []byte
	for range 33 {
		many = append(many, attesttest.NewMaker(t, now).PEM()...)
	}
	for name, tt := range map[string]struct {
		file []byte
		want string // "" if the file is valid
	}{
		"one":            {one, ""},
		"the same often": {bytes.Repeat(one, 40), ""},
		"with text":      {append([]byte("# the root of the devices\n"), one...), ""},
		"nothing":        {nil, "there is no certificate"},
		"only text":      {[]byte("https://example.org/root"), "there is no certificate"},
		"JSON":           {[]byte(`["` + strings.ReplaceAll(string(one), "\n", `\n`) + `"]`), "in place of line breaks, as in JSON"},
		"cut":            {append(bytes.Clone(one), one[:len(one)-40]...), "is incomplete"},
		"a key":          {append(bytes.Clone(one), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: []byte{1}})...), "number 2 is not a certificate"},
		"damaged":        {pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: []byte{0x30, 3, 1}}), "line 1: a certificate is damaged"},
		"too many":       {many, "more than 32"},
		"too large":      {append(bytes.Repeat([]byte("\n"), textfile.MaxPEM), one...), "too large"},
	} {
		_, err := attest.ParseRoots(tt.file)
		if (err == nil) != (tt.want == "") || (err != nil && !strings.Contains(err.Error(), tt.want)) {
			t.Errorf("%s: ParseRoots = %v, want %q", name, err, tt.want)
		}
	}
}

func TestRootsInEveryTextForm(t *testing.T) {
	text := string(attesttest.NewMaker(t, now).PEM()) + string(attesttest.NewMaker(t, now).PEM())
	want, err := attest.ParseRoots([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	name := filepath.Join(t.TempDir(), "roots.pem")
	for form, content := range textfiletest.Forms(text) {
		if err := os.WriteFile(name, content, 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := attest.ReadRoots(name); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: ReadRoots returned error %v, want nil and the same roots as from the clean file", form, err)
		}
	}
}

func TestPolicies(t *testing.T) {
	dir := t.TempDir()
	good, bad := filepath.Join(dir, "roots.pem"), filepath.Join(dir, "empty.pem")
	for name, content := range map[string][]byte{good: attesttest.NewMaker(t, now).PEM(), bad: nil} {
		if err := os.WriteFile(name, content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, tt := range []struct {
		demand, file string
		checks, good bool
	}{
		{"off", "", true, true},
		{"off", good, false, true},
		{"check", "", false, false},
		{"require", "", false, false},
		{"check", good, true, true},
		{"require", good, true, true},
		{"check", bad, true, false},
		{"require", filepath.Join(dir, "none.pem"), true, false},
	} {
		d, err := attest.ParseDemand(tt.demand)
		if err != nil || d.String() != tt.demand {
			t.Errorf("ParseDemand(%q) = %s, %v, want a value that prints the same", tt.demand, d, err)
		}
		if err := attest.CheckPolicy(d, tt.file); (err == nil) != tt.checks {
			t.Errorf("CheckPolicy(%s, %q) = %v, want valid: %t", d, tt.file, err, tt.checks)
		}
		p, err := attest.ReadPolicy(d, tt.file)
		if (err == nil) != tt.good || (err == nil && (p.Demand != d || (p.Roots != nil) != (d != attest.Off))) {
			t.Errorf("ReadPolicy(%s, %q) = %+v, %v, want valid: %t", d, tt.file, p, err, tt.good)
		}
	}
	for _, s := range []string{"", "on", "Check", "require "} {
		if d, err := attest.ParseDemand(s); err == nil {
			t.Errorf("ParseDemand(%q) = %s, want an error", s, d)
		}
	}
}
