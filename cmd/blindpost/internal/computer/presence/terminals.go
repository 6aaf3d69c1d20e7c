package presence

import (
	"slices"
	"strings"
	"time"
)

// terminalKind says whether input on a terminal shows that the user is at the computer.
type terminalKind int

const (
	// direct is a console, an SSH session or an unknown terminal. Its input counts as the user's.
	direct terminalKind = iota
	// windowed is a terminal emulator on the desktop. It also reads focus events, so the desktop knows better.
	windowed
	// multiplexed is a terminal that a program feeds, such as a pane of tmux. A script may have sent its input. If a
	// person has, the input also shows on the terminal at which that person sits.
	multiplexed
)

// multiplexers are the programs that feed input to pseudo-terminals of their own.
var multiplexers = []string{"tmux", "screen", "zellij", "abduco", "dtach", "expect", "script"}

func isMultiplexer(p Process) bool {
	name, _, _ := strings.Cut(p.Program(), ":") // tmux may call itself "tmux: server"
	return slices.Contains(multiplexers, strings.ToLower(name))
}

// classifyTerminals returns the kind of each terminal that belongs to this user, or through which they use a
// multiplexer.
func classifyTerminals(all Processes, owned []string) map[string]terminalKind {
	kinds := map[string]terminalKind{}
	for _, terminal := range owned {
		kinds[terminal] = direct
	}
	for _, p := range all {
		// After su, the terminal of a tmux client belongs to another user. Only our own environments are readable.
		if p.Terminal != "" && isMultiplexer(p) && processEnviron(p.PID) != nil {
			kinds[p.Terminal] = direct
		}
	}
	for _, p := range all {
		kind, ours := kinds[p.Terminal]
		if !ours || kind == multiplexed {
			continue
		}
		parent, _ := all.Find(p.Parent)
		switch {
		case parent.Terminal == p.Terminal: // only the first process on a terminal tells who has opened it
		case isMultiplexer(parent):
			kinds[p.Terminal] = multiplexed
		case isOnDesktop(p):
			kinds[p.Terminal] = windowed
		}
	}
	return kinds
}

func isOnDesktop(p Process) bool {
	has := func(name string) bool {
		value, _ := p.Variable(name)
		return value != ""
	}
	return (has("DISPLAY") || has("WAYLAND_DISPLAY")) && !has("SSH_CONNECTION")
}

// span bounds a moment that is only known roughly.
type span struct{ earliest, latest time.Time }

func exactly(t time.Time) span { return span{t, t} }

// orLater returns the span of whichever moment is the later one.
func (s span) orLater(other span) span {
	return span{later(s.earliest, other.earliest), later(s.latest, other.latest)}
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// lastRead returns when input was last read from a terminal. [expectKey] hides a recent read from the access time,
// but moves the time of change.
func lastRead(terminal string) span {
	accessed, changed, ok := terminalTimes(terminal)
	if !ok {
		return span{}
	}
	endOfPeriod := accessed.Truncate(keyResolution).Add(keyResolution)
	return span{accessed, later(endOfPeriod, changed)}
}
