package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"strings"

	"blindpost/shared/settings"
)

// ParseSettings reads the settings of `blindpost serve` from the arguments, from the environment of the process and from
// the file that either names. A flag wins over a variable, a variable over the file. For --help it prints the settings
// that most people need to out, for --help-all all of them, and returns flag.ErrHelp. Every other error names all that is
// wrong, with its place.
func ParseSettings(args []string, out io.Writer) (settings.Values, error) {
	v, err := readSettings(args, os.Environ(), out)
	if errors.Is(err, flag.ErrHelp) {
		return settings.Values{}, flag.ErrHelp
	}
	if err == nil {
		err = checkSettings(v)
	}
	if err != nil {
		return settings.Values{}, fmt.Errorf("failed to read the settings: %w", err)
	}
	return v, nil
}

func readSettings(args, environ []string, out io.Writer) (settings.Values, error) {
	flags, err := readFlags(args, out)
	if err != nil {
		return settings.Values{}, err
	}
	above := settings.For(settings.Binary, settings.Line) // what wins over the file
	err = errors.Join(above.SetEnviron(environ), setFlags(above, flags))
	v := settings.For(settings.Binary, settings.Line)
	if name := settings.Config.Of(above); name != "" {
		err = errors.Join(err, readFile(&v, name))
	}
	v = v.Under(above)
	// connections-per-ip 0 has always meant no limit for an address, as behind a NAT or in a load test.
	if settings.ConnectionsPerIP.Of(v) == 0 && !v.IsSet(settings.SocketsPerIP) {
		err = errors.Join(err, v.Set("", settings.Line, settings.SocketsPerIP.Name, "0"))
	}
	return v, err
}

// given is a flag with what was said.
type given struct{ name, text string }

func readFlags(args []string, out io.Writer) (all []given, err error) {
	f := newFlags("serve")
	for _, s := range settings.All(settings.Binary) {
		for _, name := range s.Names(settings.Binary) {
			take := func(text string) error {
				all = append(all, given{name, text})
				return nil
			}
			if s.Switch {
				f.BoolFunc(name, "", take)
			} else {
				f.Func(name, "", take)
			}
		}
	}
	everything := f.Bool("help-all", false, "")
	err = parseOnlyFlags(f, args)
	switch {
	case errors.Is(err, flag.ErrHelp) || err == nil && *everything:
		helpSettings(out, *everything)
		return nil, flag.ErrHelp
	case err != nil:
		return nil, err
	}
	return all, nil
}

func setFlags(v settings.Values, flags []given) error {
	var errs []error
	lists := map[string]string{}
	for _, g := range flags {
		if s, err := v.Lookup(g.name); err == nil && s.List {
			lists[g.name] += g.text + ","
			g.text = strings.TrimSuffix(lists[g.name], ",")
		}
		errs = append(errs, v.Set("", settings.Flag, g.name, g.text))
	}
	return errors.Join(errs...)
}
