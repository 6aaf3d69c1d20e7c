//go:build cdk

package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"blindpost/internal/test/harness"
)

func TestEditKeepsTheRestOfTheProject(t *testing.T) {
	keys := strings.NewReplacer("P", `"blindpost:personal": true`, "B", `"blindpost:brake": true`)
	for before, want := range map[string]string{
		"{\n  \"context\": {\n    \"a\": 1.0\n  }\n}\n":            "{\n  \"context\": {\n    P,\n    B,\n    \"a\": 1.0\n  }\n}\n",
		"\ufeff{\r\n\t\"context\" :\r\n\t{ \r\n\r\n\t\t\"a\": 1}}": "\ufeff{\r\n\t\"context\" :\r\n\t{\r\n\t\tP,\r\n\t\tB, \r\n\r\n\t\t\"a\": 1}}",

		`{"context":{"a":1}}`:    `{"context":{P,B,"a":1}}`,
		`{"context": { }}`:       `{"context": { P, B }}`,
		`{"context": {B}}`:       `{"context": {P,B}}`,
		`{"context": {B, P}}`:    `{"context": {B, P}}`,
		"{\n  \"app\": \"x\"\n}": "{\n  \"context\": {P, B},\n  \"app\": \"x\"\n}",

		`{"app": "\"context\": {", "x": {"context": {}}, "context": {}}`: `{"app": "\"context\": {", "x": {"context": {}}, "context": {P,B}}`,
		`{"context": {"a": 1}, "context": {}}`:                           `{"context": {"a": 1}, "context": {P,B}}`,
	} {
		got, err := withEnabled([]byte(keys.Replace(before)), []string{"personal", "brake"})
		if err != nil || string(got) != keys.Replace(want) {
			t.Errorf("withEnabled(%q) = %q, %v, want %q", keys.Replace(before), got, err, keys.Replace(want))
		}
	}
}

func TestEditKeepsALinkAndTheMode(t *testing.T) {
	file := writeTemp(t, emptyProject, 0o700)
	link := filepath.Join(t.TempDir(), projectFile)
	if err := os.Symlink(file, link); err != nil {
		t.Fatal(err)
	}
	if err := enableInProject(link, []string{"personal"}); err != nil {
		t.Fatal(err)
	}
	info, err := os.Stat(file)
	if err != nil || info.Mode().Perm() != 0o700 || !strings.Contains(contentOf(t, file), "personal") {
		t.Errorf("the link's target is %s with %v (%v), want the key and the mode 700", contentOf(t, file), info, err)
	}
}

// `cdk bootstrap` runs the app without the Makefile's variables. If that gave a package another build id, `make deploy`
// would spend minutes on compiling the CDK again.
func TestCDKIsCompiledOnce(t *testing.T) {
	app := strings.Fields(harness.CDKProject(t, "..").App)
	buildID := func(env ...string) string {
		// This small package has the CDK's runtime among its dependencies, so a failure need not compile the whole CDK.
		const sample = "github.com/aws/constructs-go/constructs/v10"
		list := exec.Command("go", slices.Concat([]string{"list", "-export", "-f", "{{.BuildID}}"}, app[2:len(app)-1], []string{sample})...)
		list.Env = append(os.Environ(), env...)
		id, err := list.Output()
		if err != nil {
			t.Fatalf("%v: %v", list, err)
		}
		return string(id)
	}
	plain := buildID("GOFLAGS=", "CGO_ENABLED=1")
	if byMake := buildID("GOFLAGS=-trimpath -vet=off", "CGO_ENABLED=0"); plain != byMake {
		t.Errorf("the build id is %s for the CDK's command and %s for make, want the same", plain, byMake)
	}
}
