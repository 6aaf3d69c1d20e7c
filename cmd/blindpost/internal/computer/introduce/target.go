package introduce

import (
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"sync"

	"blindpost/cmd/blindpost/internal/computer/agents"
	"blindpost/internal/util/shellquote"
)

// Target says how to run `blindpost pair` on a host.
type Target struct {
	// argument is the value of --ssh or --via.
	argument string
	// name is what the phone calls the host. If it is empty, the host names itself.
	name string
	// program has the words that run blindpost on the host, and pairFlags those that follow the word "pair".
	program, pairFlags []string
	isSSH              bool
}

// destination matches a destination of ssh. It excludes anything that ssh could read as an option, or that the shell of a
// ProxyCommand would interpret.
var destination = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(ssh://)?([\pL\pN_][\pL\pN_.@+-]*@)?([\pL\pN_:][\pL\pN_.:+-]*|\[[0-9A-Fa-f:.]+\](:[0-9]+)?)$`)
})

// SSH returns the target for a destination of ssh, such as deploy@web1.
func SSH(host string) (Target, error) {
	parts := destination().FindStringSubmatch(host)
	if parts == nil {
		return Target{}, errors.New("it must be an ssh destination, such as nas or deploy@web1; put options in ssh's configuration or in --via")
	}
	name, _, _ := strings.Cut(parts[3], ":")
	_, err := netip.ParseAddr(name)
	if isAddress := err == nil || strings.Count(parts[3], ":") > 1; isAddress {
		name = ""
	}
	return Target{argument: host, name: name, program: []string{"ssh", "-T", "--", host, "blindpost"}, isSSH: true}, nil
}

// Via returns the target for a command that runs blindpost. It may go on with `pair` and its flags.
func Via(line string) (Target, error) {
	words := agents.ShellWords(line)
	if len(words) == 0 || words[0] == "pair" {
		return Target{}, errors.New("it must be one command that runs blindpost, such as 'docker exec -i NAME blindpost'")
	}
	t := Target{argument: line, program: words}
	if i := slices.Index(words, "pair"); i >= 0 {
		t.program = words[:i]
		t.pairFlags = words[i+1:]
	}
	return t, nil
}

func (t Target) command() []string {
	return slices.Concat(t.program, []string{"pair"}, t.pairFlags, []string{"--ssh=" + HostRole})
}

// inUsualFolders returns a target that looks for blindpost where it is usually installed. On many hosts only an
// interactive login has those folders in its PATH.
func (t Target) inUsualFolders() Target {
	const path = `PATH="$HOME/.local/bin:$HOME/bin:$HOME/go/bin:/usr/local/bin:/opt/homebrew/bin"`
	t.program = []string{"ssh", "-T", "--", t.argument, "env", path, "blindpost"}
	return t
}

// arguments returns the arguments with which blindpost runs another command on the host's state.
func (t Target) arguments(command string, args []string) []string {
	words := []string{command}
	for i, word := range t.pairFlags {
		flag, _, hasValue := strings.Cut(strings.TrimLeft(word, "-"), "=")
		if flag != "state" || !strings.HasPrefix(word, "-") {
			continue
		}
		words = append(words, word)
		if !hasValue && i+1 < len(t.pairFlags) {
			words = append(words, t.pairFlags[i+1])
		}
	}
	return append(words, args...)
}

// advice tells the user how to run another command on the host's state.
func (t Target) advice(command string, args ...string) string {
	words := t.arguments(command, args)
	if t.isSSH {
		return fmt.Sprintf("`blindpost %s` there", shellquote.VisibleLine(words))
	}
	return fmt.Sprintf("`%s`", shellquote.VisibleLine(slices.Concat(t.program, words)))
}
