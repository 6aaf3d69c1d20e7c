package serve

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"strings"
	"time"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/cli/escape"
	"blindpost/cmd/blindpost/internal/operator/access"
	"blindpost/cmd/blindpost/internal/operator/certs"
	"blindpost/cmd/blindpost/internal/operator/config"
	"blindpost/shared/settings"
	"blindpost/shared/settings/secret"
	"blindpost/shared/standalone"
)

const settingsUsage = `> blindpost.yaml
       blindpost settings check [flags]`

const settingsAbout = `Prints a settings file for ` + "`blindpost serve --config`" + ` that lists every setting with its default, as
a comment.

check reads the settings as serve would, from flags, BLINDPOST_ variables and a settings file, and
then the files that they name. It starts nothing, writes nothing and opens no connection. Run it as
the relay's user. The exit status is 1 if there is an error.`

// RunSettings is `blindpost settings`.
func RunSettings(ctx context.Context, e cli.Env, args []string) int {
	switch {
	case len(args) == 0:
		config.Print(e.Stdout)
		return 0
	case args[0] == "check":
		return runCheck(ctx, e, args[1:])
	case errors.Is(cli.ParseArgs(SettingsFlags(), args), flag.ErrHelp):
		return helpSettings(e.Stdout)
	}
	return cli.UsageStatus(e, "settings", errors.New("unexpected argument: the only subcommand is check; see --help"))
}

func helpSettings(out io.Writer) (status int) {
	cli.Help(out, SettingsFlags(), settingsUsage, settingsAbout)
	return 0
}

func runCheck(ctx context.Context, e cli.Env, args []string) int {
	asJSON := false
	v, err := config.ParseWith(args, e.Environ, func(f *flag.FlagSet) { f.BoolVar(&asJSON, "json", false, "") })
	if errors.Is(err, flag.ErrHelp) {
		return helpSettings(e.Stdout)
	}
	if _, ok := errors.AsType[config.UsageError](err); ok {
		return cli.UsageStatus(e, "settings check", err)
	}
	result := checked{Files: []string{}, Warnings: []string{}, Errors: []string{}}
	if err == nil {
		err = result.checkFiles(ctx, v)
	}
	result.addErrors(err)
	result.OK = err == nil
	if result.OK && settings.Lambda.Of(v) == "" { // a front leaves admission to the functions
		result.Access = access.OfSettings(v)
	}
	if !asJSON {
		result.print(e.Stdout)
	} else if err := escape.PrintJSON(e.Stdout, result); err != nil {
		return 1
	}
	if !result.OK {
		return 1
	}
	return 0
}

// SettingsFlags are the flags of `blindpost settings check`, apart from those of serve.
func SettingsFlags() *flag.FlagSet {
	f := cli.NewFlags("settings check")
	f.String("config", "", "YAML `file` with the settings to check; every other flag of serve works too")
	f.Bool("json", false, "print the result of the check as JSON")
	return f
}

// SettingsSubcommands are the operations of `blindpost settings`.
func SettingsSubcommands() []cli.Subcommand {
	return []cli.Subcommand{{Name: "check", Summary: "check the settings and the files that they name, without starting anything"}}
}

// checked is the result of `blindpost settings check`.
type checked struct {
	OK bool `json:"ok"`
	// Files are the settings whose files were looked at.
	Files    []string `json:"files"`
	Warnings []string `json:"warnings"`
	Errors   []string `json:"errors"`
	// Access says who may use the relay. It is empty if the settings are invalid, or those of a front.
	Access string `json:"access,omitempty"`
}

// checkFiles reads the files with the code that reads them at a start.
func (c *checked) checkFiles(ctx context.Context, v settings.Values) error {
	log := slog.New(warningList{all: &c.Warnings})
	config.Warn(v, log)
	errs := []error{certs.Check(v, time.Now, log), checkFolder(v)}
	isFront := settings.Lambda.Of(v) != ""
	if !isFront {
		_, err := readFiles(ctx, v, config.PushProviders(v, log), new(standalone.Config), log)
		errs = append(errs, err)
	} else if name := settings.CallbackSecretFile.Of(v); name != "" {
		if _, err := secret.New(secret.Options{Read: secret.File(name), Long: true, Log: log}).Current(ctx); err != nil {
			errs = append(errs, v.Wrong(settings.CallbackSecretFile, "%w", err))
		}
	}
	// List the files that this mode uses. With --lambda, the process is only the WebSocket front of the functions.
	for _, s := range settings.All(settings.Binary) {
		ofFront := s.Group == settings.Lambda.Group
		ofBoth := s == settings.Config.It() || s.Group == settings.TLSCert.Group || s.Group == settings.ACMERoots.Group
		if s.Unit == "FILE" && v.IsSet(s) && (ofBoth || ofFront == isFront) {
			c.Files = append(c.Files, s.Name)
		}
	}
	c.Warnings = append(c.Warnings, serviceWarnings(v, c.Files)...)
	return errors.Join(errs...)
}

// checkFolder reports a data folder that is not a directory, or that this user cannot read. One that is
// missing is made at the start.
func checkFolder(v settings.Values) error {
	if _, err := os.ReadDir(settings.DataDir.Of(v)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return v.Wrong(settings.DataDir, "%w", config.ExplainFolderError(v, err))
	}
	return nil
}

func (c *checked) addErrors(err error) {
	if joined, ok := err.(interface{ Unwrap() []error }); ok && strings.Contains(err.Error(), "\n") {
		for _, one := range joined.Unwrap() {
			c.addErrors(one)
		}
	} else if err != nil {
		c.Errors = append(c.Errors, err.Error())
	}
}

func (c *checked) print(w io.Writer) {
	for _, text := range c.Warnings {
		fmt.Fprintln(w, "warning:", escape.Line(text))
	}
	for _, text := range c.Errors {
		fmt.Fprintln(w, "error:", escape.Lines(text))
	}
	switch {
	case !c.OK:
		fmt.Fprintln(w, "The relay would not start with these settings.")
	case len(c.Files) == 0:
		fmt.Fprintln(w, "The settings are valid. They name no file, and no settings file was read.")
	case len(c.Warnings) > 0:
		fmt.Fprintf(w, "Apart from the warnings, the settings are valid, and so is each file that they name (%s).\n", strings.Join(c.Files, ", "))
	default:
		fmt.Fprintf(w, "The settings are valid, and so is each file that they name (%s).\n", strings.Join(c.Files, ", "))
	}
	if c.Access != "" {
		fmt.Fprintf(w, "With these settings the relay is %s.\n", c.Access)
	}
}

// warningList is a log that keeps the warnings of a start as sentences.
type warningList struct {
	all   *[]string
	attrs string
}

func (w warningList) Enabled(_ context.Context, l slog.Level) bool { return l >= slog.LevelWarn }
func (w warningList) WithGroup(string) slog.Handler                { return w }

func (w warningList) WithAttrs(attrs []slog.Attr) slog.Handler {
	for _, a := range attrs {
		w.attrs += "; " + a.String()
	}
	return w
}

func (w warningList) Handle(_ context.Context, r slog.Record) error {
	r.Attrs(func(a slog.Attr) bool { w.attrs += "; " + a.String(); return true })
	*w.all = append(*w.all, r.Message+w.attrs)
	return nil
}
