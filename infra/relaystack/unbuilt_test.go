//go:build cdk

package relaystack

import (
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
