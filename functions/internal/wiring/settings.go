package wiring

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"blindpost/functions"
	"blindpost/shared/settings"
)

var readers = map[Function]settings.Readers{
	Connect: settings.Connect, Message: settings.Message, Disconnect: settings.Disconnect, Sweeper: settings.Sweeper,
}

// Load reads the settings of a function from its environment, as os.Environ lists it. The error names all that is wrong.
func Load(environ []string, f Function) (settings.Values, error) {
	v := settings.For(settings.Functions, settings.Variable)
	if err := errors.Join(v.SetEnviron(effective(environ)), functions.Check(v.WithoutDefaults(), readers[f])); err != nil {
		return settings.Values{}, fmt.Errorf("failed to read the settings: %w", err)
	}
	return v, nil
}

// effective drops the variables that have no effect: those that are empty, whatever their name, and BLINDPOST_FRONT_SECRET_FILE
// beside BLINDPOST_FRONT_SECRET_ARN. Under these former names the ARN wins; under the current ones the two exclude each other.
func effective(environ []string) []string {
	set := slices.DeleteFunc(slices.Clone(environ), func(kv string) bool {
		_, value, _ := strings.Cut(kv, "=")
		return value == ""
	})
	named := func(name string) func(string) bool {
		return func(kv string) bool { return strings.HasPrefix(kv, settings.Variable(name)+"=") }
	}
	if slices.ContainsFunc(set, named("front-secret-arn")) {
		return slices.DeleteFunc(set, named("front-secret-file"))
	}
	return set
}
