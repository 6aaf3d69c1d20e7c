package config

import (
	"fmt"
	"io"
	"strings"

	"blindpost/shared/settings"
)

// Print prints a settings file that lists every setting with its default, as a
// comment.
func Print(out io.Writer) {
	fmt.Fprint(out, "# Settings of Blindpost, for `blindpost serve --config THIS-FILE`. Remove the # of a line to set it.\n# The value shown is the default, or a placeholder in capitals.\n")
	var group *settings.Group
	for _, s := range settings.All(settings.Binary) {
		if s == settings.Config.It() {
			continue
		}
		if s.Group != group {
			group = s.Group
			fmt.Fprintf(out, "\n## %s%s\n", group.Title, map[bool]string{true: " (reloaded on SIGHUP)"}[s.Reload])
		}
		fmt.Fprintf(out, "\n# %s\n#%s: %s\n", s.Help, s.Name, example(s))
	}
}

// example returns a setting's default as it is written in a settings file. Without a default,
// it returns a placeholder.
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
