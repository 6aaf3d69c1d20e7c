package main

import (
	"bytes"
	"context"
	"strings"
	"testing"

	"blindpost/cmd/blindpost/internal/cli"
)

func TestCommands(t *testing.T) {
	for _, tt := range []struct {
		args   string
		status int
		want   string
	}{
		{"help", 0, "Usage: blindpost COMMAND"},
		{"help help", 0, "Usage: blindpost COMMAND"},
		{"help serve", 0, "Usage: blindpost serve [flags]"},
		{"help doctor", 0, "Usage: blindpost doctor"},
		{"migrate", 2, "give either --to-table or --from-table"},
		{"migrate --to-table a --from-table b", 2, "give either"},
		{"sevre", 2, "blindpost: unknown command sevre; did you mean serve?\n"},
		{"help sevre", 2, "blindpost: unknown command sevre; did you mean serve?\n"},
		{"version --json", 0, `"version": "`},
		{"version --short", 0, "blindpost "},
		{"\x1b[2J", 2, "blindpost: unknown command \uFFFD[2J"},
		{"cost --\x1b[2J", 2, "blindpost cost: unknown flag --\uFFFD[2J"},
		{"cost --counts \x1b[2J", 1, "\uFFFD[2J"},
		{"x", 2, "blindpost: unknown command x\n"},
	} {
		var out bytes.Buffer
		status := commands().Run(context.Background(), cli.Env{Stdout: &out, Stderr: &out}, strings.Fields(tt.args))
		if status != tt.status || !strings.Contains(out.String(), tt.want) {
			t.Errorf("blindpost %q exited with %d and printed %q, want %d and %q", tt.args, status, &out, tt.status, tt.want)
		}
	}
}
