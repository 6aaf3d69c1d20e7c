package config

import (
	"testing"

	"blindpost/cmd/blindpost/internal/cli"
)

func TestVariablesOfOtherCommandsAreNoSettings(t *testing.T) {
	for _, name := range []string{cli.HookVariable, cli.SecretVariable, cli.SecretFileVariable} {
		if _, err := ForRelay(cli.Env{Environ: []string{name + "=off"}}, "", nil); err != nil {
			t.Errorf("ForRelay with the variable %s = %v, want no error", name, err)
		}
	}
}
