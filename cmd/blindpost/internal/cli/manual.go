package cli

import (
	"context"
	"fmt"
	"io"
	"strings"

	"blindpost/shared/settings"
)

// Manual makes `blindpost manual`, which prints the manual page blindpost(1).
func Manual(table func() Table) RunFunc {
	return func(_ context.Context, e Env, _ []string) int {
		table().manual(e.Stdout)
		return 0
	}
}

func (t Table) manual(w io.Writer) {
	fmt.Fprintf(w, `.TH BLINDPOST 1 "" "Blindpost %s" "User Commands"
.SH NAME
blindpost \- an end\-to\-end encrypted relay between computers and their phones
.SH SYNOPSIS
.B blindpost
.I COMMAND
[\fIflags\fR]
.SH DESCRIPTION
A computer behind NAT and its paired phones each dial out to the relay. It authenticates them, routes ciphertext,
stores messages for a sleeping phone, and wakes the phone with a push.
.SH COMMANDS
`, roff(BuildInfo().Version))
	for _, c := range t {
		fmt.Fprintf(w, ".TP\n.B blindpost %s\n%s. Flags: \\fBblindpost %s \\-\\-help\\fR.\n", c.Name, roff(c.Summary), c.Name)
		for _, s := range c.Subcommands {
			fmt.Fprintf(w, ".TP\n.B blindpost %s %s\n%s.\n", c.Name, strings.TrimSpace(s.Name+" "+s.Args), roff(s.Summary))
		}
	}
	manualSettings(w)
	fmt.Fprint(w, `.SH FILES
.TP
.I /etc/blindpost/blindpost.yaml
settings of the service; \fBblindpost settings\fR prints one with all defaults
.TP
.I /var/lib/blindpost
database and certificates of the service
.SH SIGNALS
SIGHUP reloads the settings and the files that they name. SIGTERM and SIGINT close the connections over a few seconds
and stop the relay.
`)
}

func manualSettings(w io.Writer) {
	fmt.Fprintf(w, ".SH SETTINGS OF SERVE\nEach is a flag, a variable (\\-\\-log\\-level: %s) or a line of the settings file (log\\-level: debug). The flag wins\nover the variable, the variable over the file.\n", settings.LogLevel.Variable())
	var group *settings.Group
	for _, s := range settings.All(settings.Binary) {
		if s.Group != group {
			group = s.Group
			fmt.Fprintf(w, ".SS %s\n", roff(group.Title))
		}
		fmt.Fprintf(w, ".TP\n.BI \\-\\-%s \" %s\"\n%s", roff(s.Name), s.Unit, roff(s.Help))
		if s.Default != "" {
			fmt.Fprintf(w, " (default %s)", roff(s.Default))
		}
		fmt.Fprintln(w)
	}
}

// roff escapes text for a manual page.
func roff(s string) string {
	s = strings.NewReplacer(`\`, `\e`, "-", `\-`).Replace(s)
	if strings.HasPrefix(s, ".") || strings.HasPrefix(s, "'") {
		s = `\&` + s
	}
	return s
}
