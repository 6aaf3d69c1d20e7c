// Package app is `blindpost app export`, which writes the web app for a static host.
package app

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/cli/dial"
	"blindpost/cmd/blindpost/internal/cli/escape"
	"blindpost/internal/app/webapp/browser"
	"blindpost/internal/util/atomicfile"
	"blindpost/internal/util/textfile"
)

const about = `Writes the web app into DIR, for any static host with HTTPS. The relay then never serves the
code that holds a phone's keys. The app can connect to that one relay only. Give it an origin
of its own, because every page of an origin can use those keys. Pair with

  blindpost pair --relay URL --app-url https://HOST/PATH/

DIR must be new, empty, or an earlier export, whose files are replaced.`

// Flags are the flags of `blindpost app export`.
func Flags() *flag.FlagSet { return flags(new(string), new(bool)) }

// Subcommands are the operations of `blindpost app`.
func Subcommands() []cli.Subcommand {
	return []cli.Subcommand{{Name: "export", Summary: "write the web app into a folder"}}
}

func flags(relay *string, asJSON *bool) *flag.FlagSet {
	f := cli.NewFlags("app export")
	f.StringVar(relay, "relay", "", "`URL` of the relay, such as wss://relay.example/v1/ws")
	f.BoolVar(asJSON, "json", false, "print one JSON object instead of a line")
	return f
}

// Run is `blindpost app`.
func Run(_ context.Context, e cli.Env, args []string) int {
	var asJSON bool
	dir, relay, err := parse(args, &asJSON, e.Stdout)
	if err != nil {
		return cli.UsageStatus(e, "app export", err)
	}
	files, err := browser.AppFiles(browser.AppOptions{Relay: relay})
	if err != nil {
		return cli.UsageStatus(e, "app export", fmt.Errorf("--relay: %w", err))
	}
	if err := write(dir, files); err != nil {
		return cli.Fail(e, "app export", err)
	}
	if !asJSON {
		fmt.Fprintf(e.Stdout, "Wrote %d files to %s.\n", len(files), escape.Line(dir))
	} else if err := escape.PrintJSON(e.Stdout, map[string]any{"folder": dir, "files": slices.Sorted(maps.Keys(files))}); err != nil {
		return cli.Fail(e, "app export", err)
	}
	return 0
}

// parse accepts flags before, between and after the positional arguments.
func parse(args []string, asJSON *bool, help io.Writer) (dir, relay string, err error) {
	f := flags(&relay, asJSON)
	var words []string
	for err = cli.ParseArgs(f, args); err == nil && f.NArg() > 0; err = cli.ParseArgs(f, f.Args()[1:]) {
		words = append(words, f.Arg(0))
	}
	if err == nil {
		err = dial.NormalizeRelay("relay", &relay)
	}
	switch {
	case errors.Is(err, flag.ErrHelp):
		cli.Help(help, f, "export DIR --relay URL", about)
		return "", "", err
	case err != nil:
		return "", "", err
	case len(words) == 0 || words[0] != "export":
		return "", "", errors.New("the only operation is `blindpost app export DIR --relay URL`")
	case len(words) != 2 || words[1] == "":
		return "", "", errors.New("name one folder to write to")
	case relay == "":
		return "", "", errors.New("--relay is missing: the app's Content-Security-Policy has to name the relay")
	case strings.HasPrefix(relay, "ws:"):
		return "", "", errors.New("--relay must be wss://, because a page on HTTPS cannot use ws://")
	}
	dir, err = textfile.Path(words[1])
	return dir, relay, err
}

func write(dir string, files map[string][]byte) error {
	if entries, _ := os.ReadDir(dir); !isExport(dir) {
		for _, entry := range entries {
			if !strings.HasPrefix(entry.Name(), ".") { // a fresh clone has .git
				return fmt.Errorf("%s is neither empty nor an earlier export, so nothing was written", dir)
			}
		}
	}
	// A web server may be serving the folder, so the files that refer to the others are written last.
	last := []string{"sw.js", "index.html"}
	writeOrder := func(a, b string) int { return slices.Index(last, a) - slices.Index(last, b) }
	for _, name := range slices.SortedFunc(maps.Keys(files), writeOrder) {
		if err := replace(filepath.Join(dir, filepath.FromSlash(name)), files[name]); err != nil {
			return err
		}
	}
	return nil
}

// replace writes a file atomically, because a browser could cache a partial file for a year.
func replace(file string, content []byte) error {
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil { //nolint:gosec // a web server has to read it
		return err
	}
	return atomicfile.Write(file, content, 0o644)
}

func isExport(dir string) bool {
	page, err := textfile.ReadBytes(filepath.Join(dir, "index.html"), textfile.MaxNote)
	return err == nil && bytes.Contains(page, []byte(`<meta name="relay"`))
}
