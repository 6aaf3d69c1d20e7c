package cli

import (
	"errors"
	"flag"
	"fmt"
	"strconv"
	"strings"
)

// ErrUnknownFlag matches the error of [ParseArgs] about a flag that the command does not have.
var ErrUnknownFlag = errors.New("unknown flag")

// explainFlagError rewrites an error of package flag, which spells every flag with one dash and has no error types.
// consumed are the arguments up to and including the wrong one.
func explainFlagError(f *flag.FlagSet, consumed []string, err error) error {
	if len(consumed) == 0 {
		return err
	}
	last := consumed[len(consumed)-1]
	typed, _, _ := strings.Cut(last, "=")
	message := err.Error()
	switch {
	case strings.HasPrefix(message, "flag provided but not defined: "):
		if nearest := nearestFlag(f, strings.TrimLeft(typed, "-")); nearest != "" {
			return fmt.Errorf("%w %s; did you mean --%s?", ErrUnknownFlag, typed, nearest)
		}
		return fmt.Errorf("%w %s", ErrUnknownFlag, typed)
	case strings.HasPrefix(message, "flag needs an argument: "):
		return fmt.Errorf("%s needs a value, as in %s=VALUE", typed, typed)
	case !strings.HasPrefix(message, "invalid "):
		return err
	}
	_, rest, _ := strings.Cut(message, " value ")
	value, notQuoted := strconv.QuotedPrefix(rest)
	if notQuoted != nil {
		return err
	}
	if value == strconv.Quote(last) { // the value was an argument of its own
		typed = consumed[len(consumed)-2]
	}
	_, reason, _ := strings.Cut(rest[len(value):], ": ")
	if reason == "parse error" {
		reason = "it must be " + expectedValue(f.Lookup(strings.TrimLeft(typed, "-")))
	}
	return fmt.Errorf("invalid value %s for %s: %s", value, typed, reason)
}

// expectedValue describes the values of a boolean or numeric flag.
func expectedValue(fl *flag.Flag) string {
	if getter, ok := fl.Value.(flag.Getter); ok {
		switch getter.Get().(type) {
		case bool:
			return "true or false"
		case int, int64:
			return "a whole number"
		case uint, uint64:
			return "a whole number, 0 or more"
		}
	}
	return "a number"
}
