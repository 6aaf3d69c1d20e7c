package cli

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"strings"
	"time"

	"blindpost/cmd/blindpost/internal/cli/escape"
	"blindpost/internal/util/textfile"
	"blindpost/shared/settings"
)

// NewFlags makes the flags of a command. They print nothing: errors are returned,
// and help is printed where it is asked for.
func NewFlags(command string) *flag.FlagSet {
	f := flag.NewFlagSet("blindpost "+command, flag.ContinueOnError)
	f.SetOutput(io.Discard)
	f.Usage = func() {}
	return f
}

// ParseFlags reads the arguments of a command that takes flags only. For --help it
// prints them to out, below what the command is about, and returns flag.ErrHelp.
func ParseFlags(f *flag.FlagSet, args []string, out io.Writer, about string) error {
	err := ParseOnlyFlags(f, args)
	if errors.Is(err, flag.ErrHelp) {
		Help(out, f, "[flags]", about)
	}
	return err
}

// ParseOnlyFlags is [ParseArgs] for a command that takes no other arguments.
func ParseOnlyFlags(f *flag.FlagSet, args []string) error {
	err := ParseArgs(f, args)
	if err == nil && f.NArg() > 0 {
		return fmt.Errorf("unexpected argument %q", f.Arg(0))
	}
	return err
}

// ParseArgs reads arguments. The error about an unknown flag names the nearest one. Flags for a
// [time.Duration] take what settings take, such as 1d.
func ParseArgs(f *flag.FlagSet, args []string) error {
	f.VisitAll(func(fl *flag.Flag) {
		if g, ok := fl.Value.(flag.Getter); ok {
			if _, ok := g.Get().(time.Duration); ok {
				fl.Value = durationValue{g}
			}
		}
	})
	if err := f.Parse(args); err != nil {
		return explainFlagError(f, args[:len(args)-f.NArg()], err)
	}
	return expandPaths(f)
}

// durationValue wraps the value of [flag.FlagSet.DurationVar].
type durationValue struct{ flag.Value }

func (v durationValue) Set(text string) error {
	d, err := time.ParseDuration(text) // also a negative one, which its command explains better
	if err != nil {
		if d, err = settings.ParseDuration(text); err != nil {
			return err
		}
	}
	return v.Value.Set(d.String())
}

// expandPaths passes the flags whose help calls their value a `file` or a `folder` through
// [textfile.Path]. A shell does not expand the ~ of --state=~/x.
func expandPaths(f *flag.FlagSet) error {
	var errs []error
	f.Visit(func(fl *flag.Flag) {
		if placeholder, _ := flag.UnquoteUsage(fl); placeholder != "file" && placeholder != "folder" {
			return
		}
		path, err := textfile.Path(fl.Value.String())
		if err == nil && path != fl.Value.String() {
			err = fl.Value.Set(path)
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("--%s: %w", fl.Name, err))
		}
	})
	return errors.Join(errs...)
}

// UsageStatus returns the exit status of a command that ends after its flags were read: 0
// after --help, 2 with a message if they are wrong.
func UsageStatus(e Env, command string, err error) int {
	if errors.Is(err, flag.ErrHelp) {
		return 0
	}
	PrintError(e, command, err)
	return 2
}

// Fail prints the error of a command, and returns the exit status of a failure.
func Fail(e Env, command string, err error) int {
	PrintError(e, command, err)
	return 1
}

// PrintError prints an error as "blindpost COMMAND: ...". It is escaped: any error may quote a file or another program.
func PrintError(e Env, command string, err error) {
	fmt.Fprintf(e.Stderr, "%s: %s\n", strings.TrimSpace("blindpost "+command), escape.Lines(err.Error()))
}

// ListValue is a flag with a list: commas separate the items, and a repeated flag
// appends to it.
type ListValue []string

func (v *ListValue) String() string { return strings.Join(*v, ",") }

func (v *ListValue) Set(s string) error {
	for one := range strings.SplitSeq(s, ",") {
		if one = strings.TrimSpace(one); one != "" {
			*v = append(*v, one)
		}
	}
	return nil
}
