//go:build cdk

package relaystack

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestNewSkipsTheCompilerWithTheBundling(t *testing.T) {
	for want, stacks := range map[bool][]string{false: {}, true: {"Blindpost"}} {
		app := ownApp(t, map[string]any{"aws:cdk:bundling-stacks": stacks})
		relay := newRelay(t, app, Props{Settings: contextOf("binary-front=true binary-domain=frames.example.org")})
		text := templateOf(t, relay.Stack).text
		programs, _ := filepath.Glob(filepath.Join(*app.Outdir(), "asset.*", "bootstrap"))
		if (programs != nil) != want || strings.Contains(text, "FunctionsAreCompiled") == want {
			t.Errorf("with the bundling of %q, the programs are %q, want them or else the rule", stacks, programs)
		}
	}
}

func TestSourceIsTheModuleThatTheAppImports(t *testing.T) {
	// This test is an app inside the module, but not in the folder of its Makefile. It needs the real go, and no compiler.
	t.Setenv("CDK_DEFAULT_ACCOUNT", "")
	relay, err := New(newTestApp(t, map[string]any{"aws:cdk:bundling-stacks": []string{}}), Props{})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Join(relay.code.root, "infra", "relaystack", "source_test.go")); err != nil {
		t.Errorf("the source is %s, want this module: %v", relay.code.root, err)
	}
	for id, text := range templateOf(t, relay.Stack).outputs {
		if strings.Contains(text, "make ") {
			t.Errorf("the output %s is %q, and needs our Makefile", id, text)
		}
	}

	app := newTestApp(t, nil)
	t.Chdir(t.TempDir())
	if _, err := New(app, Props{}); err == nil || !strings.Contains(err.Error(), "Props.Source must be") {
		t.Errorf("New outside a module = %v, want an error that names Props.Source", err)
	}
}
