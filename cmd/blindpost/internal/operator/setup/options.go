package setup

import (
	"errors"
	"flag"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/cli/dial"
)

const about = `Set up a relay, pair a phone, send it a test question, and offer to hook up coding agents.
It asks for anything that the flags leave open, and before any change or expense. You can run
it again at any time: it keeps what is already there, and repairs a relay on this computer.`

// options are the flags.
type options struct {
	on, state             string
	yes, noTest, addPhone bool
	remove, removePhones  bool
	hook                  string
	name, computer        string

	relay, appURL, ca string
	insecure          bool

	address, listen string
	httpsPort       int

	stack, region, profile, budgetEmail string
	settings                            []string
}

// placesOf returns the values of --on that a flag applies to, or nil if it applies to all.
func placesOf(flag string) []string {
	switch flag {
	case "relay", "app-url":
		return []string{onRelay, onAWS}
	case "address":
		return []string{onServer}
	case "listen", "remove":
		return []string{onComputer}
	case "https-port":
		return []string{onComputer, onServer}
	case "stack", "region", "profile", "budget-email", "set":
		return []string{onAWS}
	}
	return nil
}

func (o *options) flags(e cli.Env) *flag.FlagSet {
	f := cli.NewFlags("setup")
	f.StringVar(&o.on, "on", "", "`place` to run the relay: aws, this-computer, server, or relay for an existing one")
	f.BoolVar(&o.yes, "yes", false, "ask nothing: make the changes, enable systemd lingering, and let the phone in without comparing the digits")
	f.StringVar(&o.state, "state", e.StateFile("ask"), "`file` with this computer's identity and its phones; it holds private keys")
	f.BoolVar(&o.noTest, "no-test", false, "send no test question")
	f.BoolVar(&o.addPhone, "add-phone", false, "pair a phone even if one is already paired")
	f.BoolVar(&o.removePhones, "remove-phones", false, "remove the paired phones if the relay's address changes")
	f.BoolVar(&o.remove, "remove", false, "remove the relay on this computer, with its data and its phones")
	f.StringVar(&o.hook, "hook", "", "install the hooks for coding agents if `answer` is yes, or skip them if it is no (default: ask, or no with --yes)")
	f.StringVar(&o.name, "name", "", "`name` of the phone (default: the name that the phone reports)")
	f.StringVar(&o.computer, "computer", "", "`name` of this computer on the phone (default: the host name)")
	f.StringVar(&o.relay, "relay", "", "`url` of an existing relay; with --on aws, one to use instead of the stack's")
	f.StringVar(&o.appURL, "app-url", "", "`url` of an existing relay's web app, if it is not the relay's /app/")
	f.StringVar(&o.ca, "ca", "", "PEM `file` with a certificate to trust besides those of the system")
	f.BoolVar(&o.insecure, "insecure", false, "accept any certificate of the relay")
	f.StringVar(&o.address, "address", "", "server: its public `host` name or IP address")
	f.StringVar(&o.listen, "listen", "", "this-computer: loopback `address` of a new relay (default: 127.0.0.1 and a free port from 18443 on)")
	f.IntVar(&o.httpsPort, "https-port", 0, "this-computer, server: `port` that phones connect to; 0 is 443, or on this computer the next that is free")
	f.StringVar(&o.stack, "stack", "", "aws: `name` of the stack; one of the CDK is used as it is (default: Blindpost)")
	f.StringVar(&o.region, "region", "", "aws: `region` (default: from the environment or the profile)")
	f.StringVar(&o.profile, "profile", "", "aws: `name` of the profile with the credentials (default: AWS_PROFILE)")
	f.StringVar(&o.budgetEmail, "budget-email", "", "aws: email `address` for a budget alarm")
	f.Func("set", "aws: a `setting` of the stack as NAME=VALUE; it may be repeated", func(setting string) error {
		o.settings = append(o.settings, setting)
		return nil
	})
	return f
}

// Flags are the flags of `blindpost setup`.
func Flags() *flag.FlagSet { return new(options).flags(cli.Env{}) }

func (o *options) parse(e cli.Env, args []string) error {
	f := o.flags(e)
	if err := cli.ParseFlags(f, args, e.Stdout, about); err != nil {
		return err
	}
	switch {
	case !slices.Contains([]string{"", onAWS, onComputer, onServer, onRelay}, o.on):
		return errors.New("--on must be aws, this-computer, server or relay")
	case !slices.Contains([]string{"", "yes", "no"}, o.hook):
		return errors.New("--hook must be yes or no")
	case o.httpsPort < 0 || o.httpsPort > 65535:
		return errors.New("--https-port must be between 1 and 65535")
	case o.state == "":
		return errors.New("there is no default location for the state file: give --state FILE")
	case o.on == "" && o.remove:
		o.on = onComputer
	case o.on == "" && o.relay != "":
		o.on = onRelay
	case o.on == "" && o.address != "":
		o.on = onServer
	}
	errs := []error{dial.NormalizeRelay("relay", &o.relay)}
	f.Visit(func(fl *flag.Flag) {
		if places := placesOf(fl.Name); places != nil && !slices.Contains(places, o.on) {
			errs = append(errs, fmt.Errorf("--%s needs --on %s", fl.Name, strings.Join(places, " or --on ")))
		}
	})
	if at, err := netip.ParseAddrPort(o.listen); o.listen != "" && (err != nil || !at.Addr().IsLoopback() || at.Port() == 0) {
		errs = append(errs, errors.New("--listen must be a loopback address with a port, such as 127.0.0.1:18443"))
	}
	if _, err := dial.CertPool(o.ca); err != nil {
		errs = append(errs, fmt.Errorf("--ca: %w", err))
	}
	return errors.Join(errs...)
}

// trustFlags passes --ca and --insecure on to another command.
func (o *options) trustFlags() (flags []string) {
	if o.ca != "" {
		flags = append(flags, "--ca", o.ca)
	}
	if o.insecure {
		flags = append(flags, "--insecure")
	}
	return flags
}
