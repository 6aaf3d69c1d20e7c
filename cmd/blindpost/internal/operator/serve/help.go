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

// descriptions says what each command that takes the relay's settings does.
var descriptions = map[string]string{
	"serve": "Run a relay on this machine.",
	"health": `Check that the relay on this machine is ready: it answers, and its database accepts a write.
Give it the same settings as serve, so that it finds the relay.

Exit status: 0 ready, 1 not ready or not running, 2 usage error.`,
}

// parseSettings is [config.Parse]. The commands that share its help each have their own example and description.
func parseSettings(command string, args []string, out io.Writer) (settings.Values, error) {
	var help strings.Builder
	v, err := config.Parse(args, &help)
	if errors.Is(err, flag.ErrHelp) {
		cli.HelpExample(out, command)
		_, belowUsage, _ := strings.Cut(help.String(), "\n")
		fmt.Fprintf(out, "Usage: blindpost %s [flags]\n\n%s\n%s", command, descriptions[command], belowUsage)
	}
	return v, err
}
