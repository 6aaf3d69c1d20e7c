package serve

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"strings"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/operator/config"
	"blindpost/shared/settings"
)

// parseSettings is [config.Parse]. The commands that share its help each have their own example above it.
func parseSettings(command string, args []string, out io.Writer) (settings.Values, error) {
	var help strings.Builder
	v, err := config.Parse(args, &help)
	if errors.Is(err, flag.ErrHelp) {
		cli.HelpExample(out, command)
		fmt.Fprint(out, strings.Replace(help.String(), "Usage: blindpost serve", "Usage: blindpost "+command, 1))
	}
	return v, err
}
