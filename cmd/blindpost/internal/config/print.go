package config

import (
	"context"
	"fmt"
	"strings"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/shared/settings"
)

// RunPrint prints a settings file in which every setting stands with its default, as a
// comment.
func RunPrint(_ context.Context, e cli.Env, args []string) int {
	if len(args) > 0 {
		out, status := e.Stderr, 2
		if args[0] == "--help" || args[0] == "-h" {
			out, status = e.Stdout, 0
		}
		fmt.Fprint(out, "Usage: blindpost settings > blindpost.yaml\n\nPrints a settings file for `blindpost serve --config`. Every setting stands there with its default,\nas a comment.\n")
		return status
	}
	fmt.Fprint(e.Stdout, "# Settings of Blindpost, for `blindpost serve --config THIS-FILE`. Remove the # of a line to set it.\n# The value shown is the default, or a placeholder in capitals.\n")
	var group *settings.Group
	for _, s := range settings.All(settings.Binary) {
		if s == settings.Config.It() {
			continue
		}
		if s.Group != group {
			group = s.Group
			fmt.Fprintf(e.Stdout, "\n## %s%s\n", group.Title, map[bool]string{true: " (reloaded on SIGHUP)"}[s.Reload])
		}
		fmt.Fprintf(e.Stdout, "\n# %s\n#%s: %s\n", s.Help, s.Name, example(s))
	}
	return 0
}

// example is how the default of a setting is written in a settings file; if there is none,
// what a value is.
func example(s *settings.Setting) string {
	switch {
	case s.Default == "":
		return s.Unit
	case strings.ContainsAny(s.Default, ":#[]{}'\"&*!|>%@` "):
		return fmt.Sprintf("%q", s.Default)
	default:
		return s.Default
	}
}
