// Package settings declares every setting of Blindpost once: its name, syntax, default, bounds,
// meaning, who reads it, and whether a reload changes it. These declarations drive the programs
// that read settings (`blindpost serve`, the functions and the CDK app), the help, docs/relay/settings.md
// and the environment of each function.
//
// A setting has one name everywhere: --mailbox-cap is BLINDPOST_MAILBOX_CAP in an environment,
// mailbox-cap in a settings file and blindpost:mailbox-cap in the context of the CDK. None is a
// secret; some say where one is.
package settings

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"blindpost/internal/util/textfile"
)

// Readers is a set of programs that read a setting.
type Readers uint8

// The readers. Every function accepts the settings of all functions, so that they can share one
// environment. The stack passes each function only those that it uses.
const (
	Binary     Readers = 1 << iota // blindpost serve
	Connect                        // functions/connect
	Message                        // functions/message
	Disconnect                     // functions/disconnect
	Sweeper                        // functions/sweeper
	Stack                          // the CDK app

	Handlers   = Connect | Message | Sweeper // the functions that handle frames and jobs
	Functions  = Handlers | Disconnect
	AllReaders = Binary | Functions | Stack
)

// String lists the readers.
func (r Readers) String() string {
	var names []string
	for _, n := range []struct {
		r    Readers
		name string
	}{
		{Binary, "binary"}, {Functions, "functions"}, {Connect, "connect"}, {Message, "message"},
		{Disconnect, "disconnect"}, {Sweeper, "sweeper"}, {Stack, "stack"},
	} {
		if r&n.r == n.r {
			names = append(names, n.name)
			r &^= n.r
		}
	}
	return strings.Join(names, ", ")
}

// Setting is one setting.
type Setting struct {
	Name, Default, Help string
	Former              string // its name in an earlier release, if that was another
	Unit                string // the value's placeholder in the help
	Want                string // what a value must be, as in "it must be ..."
	Min, Max            string // "" is no bound
	Group               *Group
	Readers             Readers
	Reload              bool // SIGHUP changes it in the binary
	Secret              bool // the value locates a secret, and might be the secret by mistake, so errors never quote it
	List                bool // it can be given several times
	Switch              bool // the flag alone is true
	More                bool // only in `serve --help-all`

	read     func(text string) (value any, ok bool)
	badEntry func(text string) string
	explain  func(text string) error
}

// Group is a section of the help and of docs/relay/settings.md.
type Group struct {
	Title  string
	More   bool // the default of its settings' More
	reader Readers
	reload bool
}

// Key is a setting whose values are of type T.
type Key[T any] struct{ *Setting }

// Named is a setting, of whatever type.
type Named interface{ It() *Setting }

// It returns s, so that *Setting and every Key implement [Named].
func (s *Setting) It() *Setting { return s }

// all are the settings in the order of their declaration.
var all []*Setting

// All lists the settings that any of readers reads, by groups.
func All(readers Readers) []*Setting {
	list := slices.DeleteFunc(slices.Clone(all), func(s *Setting) bool { return s.Readers&readers == 0 })
	slices.SortStableFunc(list, func(a, b *Setting) int { return slices.Index(groups, a.Group) - slices.Index(groups, b.Group) })
	return list
}

type option func(*Setting)

// within bounds a number, a size or a time; both bounds use the syntax of the setting's values.
func within(least, most string) option {
	return func(s *Setting) {
		s.Min = least
		s.Max = most
	}
}

// readBy names the readers, where they are not those of the group.
func readBy(r Readers) option { return func(s *Setting) { s.Readers = r } }

func secret(s *Setting)   { s.Secret = true }
func noReload(s *Setting) { s.Reload = false }

func reloaded(s *Setting) { s.Reload = true }

// common and rare put a setting into `serve --help` or leave it out, whatever its group does.
func common(s *Setting) { s.More = false }
func rare(s *Setting)   { s.More = true }

// declare makes a setting. Without a default its value is zero until it is set.
func declare[T any](g *Group, k kind[T], name, def, help string, options ...option) Key[T] {
	s := &Setting{
		Name: name, Default: def, Help: help, Unit: k.unit, Want: k.want, Group: g, Readers: g.reader, Reload: g.reload, More: g.More, List: k.badEntry != nil,
		read: func(text string) (any, bool) { return k.read(text) }, badEntry: k.badEntry, explain: k.explain,
	}
	var value any = *new(T)
	_, s.Switch = value.(bool)
	for _, o := range options {
		o(s)
	}
	all = append(all, s)
	return Key[T]{s}
}

// Value reads a value from its written form. The error says what it must be.
func (s *Setting) Value(text string) (any, error) {
	v, ok := s.read(s.cleaned(text))
	if !ok {
		if s.explain != nil && s.explain(text) != nil {
			return nil, s.explain(text)
		}
		if s.Max != "" { // the value may have been rejected because it overflows
			return nil, fmt.Errorf("it must be %s, from %s to %s", s.Want, s.Min, s.Max)
		}
		return nil, fmt.Errorf("it must be %s", s.Want)
	}
	if s.outOfBounds(v) {
		return nil, fmt.Errorf("it must be from %s to %s", s.Min, s.Max)
	}
	return v, nil
}

// cleaned drops the quotes and white space around a value that cannot have them. Docker's
// --env-file keeps quotes, and a shell keeps the CR of a Windows line ending.
func (s *Setting) cleaned(text string) string {
	if s.List {
		text = strings.ReplaceAll(text, "\n", ",") // Values.Told must pass on a single line
	}
	bare := textfile.Unquote(text)
	if bare == text {
		return text
	}
	if _, ok := s.read(text); ok {
		return text
	}
	return bare
}

func (s *Setting) outOfBounds(v any) bool {
	if s.Max == "" {
		return false
	}
	least, _ := s.read(s.Min)
	most, _ := s.read(s.Max)
	return number(v) < number(least) || number(v) > number(most)
}

func number(v any) int64 {
	if d, ok := v.(time.Duration); ok {
		return int64(d)
	}
	return v.(int64)
}

// Spelling formats a setting's name for one source, such as flags or the environment.
type Spelling func(name string) string

// Flag is the [Spelling] of command-line flags.
func Flag(name string) string { return "--" + name }

// Variable is the [Spelling] of environment variables.
func Variable(name string) string {
	return Prefix + strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
}

// Line is the [Spelling] of keys in a settings file.
func Line(name string) string { return name }

// Prefix begins the names of our environment variables.
const Prefix = "BLINDPOST_"

// Variable is the environment variable of the setting.
func (s *Setting) Variable() string { return Variable(s.Name) }
