package introduce

import (
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"blindpost/cmd/blindpost/internal/computer/agents"
	"blindpost/internal/shellquote"
)

// Target says how to run `blindpost pair` on a host.
type Target struct {
	// label is what the user has typed. name is what the phone calls the host; without one the host names itself.
	label, name string
	// before and after surround the word "pair" in the command.
	before, after []string
	isSSH         bool
}

// destination leaves out all that ssh could read as an option, or could hand to the shell of a ProxyCommand.
var destination = regexp.MustCompile(`^(ssh://)?([\pL\pN_][\pL\pN_.@+-]*@)?([\pL\pN_:][\pL\pN_.:+-]*|\[[0-9A-Fa-f:.]+\](:[0-9]+)?)$`)

// SSH returns the target for a destination of ssh, such as deploy@web1.
func SSH(host string) (Target, error) {
	parts := destination.FindStringSubmatch(host)
	if parts == nil {
		return Target{}, errors.New("it must be a host as ssh takes it, such as nas or deploy@web1; options belong into ssh's configuration or into --via")
	}
	name, _, _ := strings.Cut(parts[3], ":")
	_, err := netip.ParseAddr(name)
	if isAddress := err == nil || strings.Count(parts[3], ":") > 1; isAddress {
		name = ""
	}
	return Target{label: host, name: name, before: []string{"ssh", "-T", "--", host, "blindpost"}, isSSH: true}, nil
}

// Via returns the target for a command that runs blindpost. It may go on with `pair` and its flags.
func Via(line string) (Target, error) {
	words := agents.ShellWords(line)
	if len(words) == 0 || words[0] == "pair" {
		return Target{}, errors.New("it must be one command that runs blindpost, such as 'docker exec -i NAME blindpost'")
	}
	t := Target{label: line, before: words}
	if i := slices.Index(words, "pair"); i >= 0 {
		t.before = words[:i]
		t.after = words[i+1:]
	}
	return t, nil
}

func (t Target) command() []string {
	return slices.Concat(t.before, []string{"pair"}, t.after, []string{"--ssh=" + HostRole})
}

// inUsualFolders is for a host on which only a login shell has blindpost in its PATH.
func (t Target) inUsualFolders() Target {
	const path = `PATH="$HOME/.local/bin:$HOME/bin:$HOME/go/bin:/usr/local/bin:/opt/homebrew/bin"`
	t.before = []string{"ssh", "-T", "--", t.label, "env", path, "blindpost"}
	return t
}

// advice returns a line that runs another command on the host's state.
func (t Target) advice(command string, args ...string) string {
	words := []string{command}
	for i, word := range t.after {
		flag, _, hasValue := strings.Cut(strings.TrimLeft(word, "-"), "=")
		if flag != "state" || !strings.HasPrefix(word, "-") {
			continue
		}
		words = append(words, word)
		if !hasValue && i+1 < len(t.after) {
			words = append(words, t.after[i+1])
		}
	}
	words = append(words, args...)
	if t.isSSH {
		return fmt.Sprintf("`blindpost %s` there", shellquote.VisibleLine(words))
	}
	return fmt.Sprintf("`%s`", shellquote.VisibleLine(slices.Concat(t.before, words)))
}
