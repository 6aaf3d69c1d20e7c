package cli

import (
	"flag"
	"fmt"
	"slices"

	"github.com/agnivade/levenshtein"
)

// unknown returns the error for a word that is not a command.
func (t Table) unknown(word string) error {
	if word == "alarm" || word == "alarms" {
		return fmt.Errorf("unknown command %s; expect sets, lists and cancels alarms", word)
	}
	if nearest := nearestCommand(word, t.names()); nearest != "" {
		return fmt.Errorf("unknown command %s; did you mean %s?", word, nearest)
	}
	return fmt.Errorf("unknown command %s", word)
}

// nearestCommand returns the name of which word is a typing error, or "". It is strict, because users also guess
// commands, and another word that merely looks alike, such as migrate for upgrade, does something else.
func nearestCommand(word string, names []string) string {
	const longName = 6
	swapped := func(name string) bool { return swapsNeighbours(word, name) }
	oneEdit := func(name string) bool { return levenshtein.ComputeDistance(word, name) == 1 }
	twoEdits := func(name string) bool {
		return len(name) >= longName && levenshtein.ComputeDistance(word, name) == 2 && word[0] == name[0]
	}
	for _, resembles := range []func(string) bool{swapped, oneEdit, twoEdits} {
		if i := slices.IndexFunc(names, resembles); i >= 0 {
			return names[i]
		}
	}
	return ""
}

// swapsNeighbours reports whether word is name with two adjacent letters exchanged.
func swapsNeighbours(word, name string) bool {
	for i := 1; i < len(name); i++ {
		if word == name[:i-1]+name[i:i+1]+name[i-1:i]+name[i+1:] {
			return true
		}
	}
	return false
}

// nearestFlag returns the name of the flag that is most like an unknown one, or "" if none is close.
func nearestFlag(f *flag.FlagSet, name string) (nearest string) {
	limit := len(name)/3 + 2
	f.VisitAll(func(known *flag.Flag) {
		if len(name) >= len(known.Name)+limit { // too far anyway, and slow to compare if it is a long text
			return
		}
		if distance := levenshtein.ComputeDistance(name, known.Name); distance < limit {
			nearest = known.Name
			limit = distance
		}
	})
	return nearest
}
