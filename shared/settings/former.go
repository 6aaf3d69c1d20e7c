package settings

import (
	"cmp"
	"maps"
)

// formerly records the name that a setting had in an earlier release. [Values] refuses that name with the current one,
// and [WithCurrentNames] translates it.
func formerly(name string) option { return func(s *Setting) { s.Former = name } }

// WithCurrentNames returns a copy of the settings that a deployed stack has stored, in its record or in the environment
// of its functions, with each former name replaced. If both names have a value, that of the current one wins.
//
// It must not be given the settings of the binary, for which callback-url is the current name of another setting.
func WithCurrentNames(stored map[string]string, spell Spelling) map[string]string {
	current := maps.Clone(stored)
	for _, s := range all {
		text, ok := stored[spell(s.Former)]
		if s.Former == "" || !ok {
			continue
		}
		delete(current, spell(s.Former))
		current[spell(s.Name)] = cmp.Or(stored[spell(s.Name)], text)
	}
	return current
}
