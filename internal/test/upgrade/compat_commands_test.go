//go:build long

package upgrade

import (
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// These tests compare the command line of the newest release with today's. The manual's page on commands is generated
// from the help.

// Each command and flag in a release's help is still accepted.
func TestCompatCommands(t *testing.T) {
	old := only(t, newest)
	commands := commandsOf(t, old.binary(t))
	atLeast(t, 8, len(commands), "commands")
	for _, c := range missing(commands, commandsOf(t, current.binary(t))) {
		wantOrdered(t, []string{"blindpost " + c + ": the command is gone"})
	}
	wantOrdered(t, commandBreaks(t, old.binary(t), current.binary(t), commands))
}

func TestCompatCommandsPlanted(t *testing.T) {
	t.Parallel()
	broken := planted(t, `case "$*" in 
		cost* | client*--pair*) exit 2 ;;
		"demo --no-such-flag"*) exit 1 ;;
		"admin --help") "$real" "$@" | grep -v '^  compact '; exit ;;
		esac`)
	wantBreaks(t, commandBreaks(t, current.binary(t), broken, []string{"cost", "client", "admin", "demo"}),
		"cost --help", "client --pair", "admin compact", "demo --no-such-flag")
}

// commandsOf reads the commands in the help of the binary, or of one of its commands.
func commandsOf(t *testing.T, binary string, command ...string) []string {
	var list string
	if len(command) == 0 {
		list = execute(t.TempDir(), nil, binary, "--help-all").stdout
	} else {
		_, list, _ = strings.Cut(execute(t.TempDir(), nil, binary, append(command, "--help")...).stdout, "\nCommands:\n")
		list, _, _ = strings.Cut(list, "\n\n")
	}
	return captures(`(?m)^  ([a-z][a-z-]*) `, list)
}

// helpFlag is a flag as the help shows it.
type helpFlag struct{ name, placeholder, fallback string }

var flagLine = regexp.MustCompile(`^([a-z][a-z0-9-]*)(?: ([A-Z][A-Z=]*)\b)?`)

func flagsIn(help string) (flags []helpFlag) {
	for _, entry := range strings.Split(help, "\n  --")[1:] {
		entry, _, _ = strings.Cut(entry, "\n\n")
		m := flagLine.FindStringSubmatch(entry)
		f := helpFlag{name: m[1], placeholder: m[2]}
		if fallback := captures(`\(default ([^()]+)\)$`, strings.Join(strings.Fields(entry), " ")); fallback != nil {
			f.fallback = fallback[0]
		}
		flags = append(flags, f)
	}
	return flags
}

// written is the flag with a value that its parser takes.
func (f helpFlag) written() string {
	switch {
	case f.placeholder == "":
		return "--" + f.name
	case f.fallback != "":
		return "--" + f.name + "=" + f.fallback
	}
	return "--" + f.name + "=a=b"
}

// commandBreaks puts --help behind each flag, so that the command parses it and does nothing. An unknown
// flag in the same place shows that it does parse them. TestCompatSettings has the flags of serve.
func commandBreaks(t *testing.T, old, now string, commands []string) (breaks []string) {
	dir := t.TempDir()
	differs := func(args ...string) string {
		before, after := execute(dir, nil, old, args...), execute(dir, nil, now, args...)
		if before.status == after.status {
			return ""
		}
		return fmt.Sprintf("blindpost %s: was exit status %d, is %s", strings.Join(args, " "), before.status, after)
	}
	for _, c := range commands {
		if b := differs(c, "--help"); b != "" {
			breaks = append(breaks, b)
			continue
		}
		if c != "version" { // it has never read its arguments
			breaks = append(breaks, differs(c, "--no-such-flag", "--help"))
		}
		for _, sub := range missing(commandsOf(t, old, c), commandsOf(t, now, c)) {
			breaks = append(breaks, fmt.Sprintf("blindpost %s %s: the command is gone", c, sub))
		}
		var flags []string
		for _, f := range flagsIn(execute(dir, nil, old, c, "--help").stdout) {
			flags = append(flags, f.written())
		}
		if c == "serve" || execute(dir, nil, now, slices.Concat([]string{c}, flags, []string{"--help"})...).status == 0 {
			continue
		}
		for _, f := range flags {
			breaks = append(breaks, differs(c, f, "--help"))
		}
	}
	return slices.DeleteFunc(breaks, func(b string) bool { return b == "" })
}

// invocations are command lines of scripts. {site}, {dir} and {ca} are those of a relay with the data of
// [peers], {id} is its namespace, and nothing speaks TLS at {nobody}.
var invocations = []string{
	"", "no-such-command", "help", "version", "--version", "serve --mailbox-cap many", "serve --listen {nobody}",
	"cost --json", "cost --households none", "settings", "manual", "completion bash", "completion zsh", "completion fish", "completion",
	"bench --json --short --only auth-plain --measure 500ms", "demo --dialect none",
	"doctor --json --no-auth --relay wss://{site} --ca {ca} --silence 0", "doctor --json --relay wss://{nobody} --timeout 2s", "doctor",
	"health --listen {site} --tls-cert {ca} --tls-key {ca}", "health --listen {nobody}", "migrate", "push",
	"admin overview --json", "admin list --json", "admin list --asking --json", "admin show {id} --json --addresses", "admin show none --json",
	"admin trail {id} --json", "admin quota --json", "admin quota {id} --json", "admin check --json", "admin compact --json",
	"admin backup {dir}/backup --json", "admin admit {id} --json", "admin disconnect {id} --json", "admin purge {id}",
	"admin purge {id} --yes --json", "admin suspend {id} --json", "admin resume {id} --json", "admin forget {id} --yes --json",
}

// Scripts get the same exit status, and all JSON keys with the same types.
func TestCompatOutput(t *testing.T) {
	old := only(t, newest)
	before := invoke(t, old.binary(t))
	for line, o := range before {
		if strings.Contains(line, "--json") && !strings.Contains(line, " none") {
			atLeast(t, 1, len(jsonShape(o.stdout)), "JSON values in `"+line+"` ("+o.String()+")")
		}
	}
	wantOrdered(t, outputBreaks(before, invoke(t, current.binary(t))))
}

func TestCompatOutputPlanted(t *testing.T) {
	t.Parallel()
	before := map[string]outcome{"a": {stdout: `{"rows":[{"n":1,"id":"x"},{"n":2,"rare":true}]}`}, "b": {status: 2}}
	after := map[string]outcome{"a": {stdout: `{"rows":[{"n":"1","id":"y","added":1}]}`}, "b": {status: 1}}
	wantBreaks(t, outputBreaks(before, after), ".rows[].n float64", ".rows[].rare bool", "was exit status 2")
}

// invoke runs the invocations one after another, beside a relay of the same binary.
func invoke(t *testing.T, binary string) map[string]outcome {
	s := newSite(t)
	s.serve(t, binary)
	s.peers(t).skaldBefore()
	fill := strings.NewReplacer("{site}", s.address, "{dir}", s.dir, "{ca}", s.cert.Cert, "{id}", agent.Namespace().Hex(),
		"{nobody}", refuser().Listener.Addr().String())
	outcomes := map[string]outcome{}
	for _, line := range invocations {
		args := strings.Fields(fill.Replace(line))
		if strings.HasPrefix(line, "admin ") {
			args = append(args, "--data-dir", s.dir)
		}
		outcomes[line] = execute(t.TempDir(), nil, binary, args...)
	}
	return outcomes
}

func outputBreaks(before, after map[string]outcome) (breaks []string) {
	for _, line := range slices.Sorted(maps.Keys(before)) {
		if before[line].status != after[line].status {
			breaks = append(breaks, fmt.Sprintf("blindpost %s: was exit status %d, is %s", line, before[line].status, after[line]))
			continue
		}
		for _, key := range missing(jsonShape(before[line].stdout), jsonShape(after[line].stdout)) {
			breaks = append(breaks, fmt.Sprintf("blindpost %s: the JSON lacks %s", line, key))
		}
	}
	return breaks
}

// jsonShape lists the path and type of each value; nothing if the text is no JSON.
func jsonShape(text string) (shape []string) {
	var walk func(path string, v any)
	walk = func(path string, v any) {
		if v != nil {
			shape = append(shape, fmt.Sprintf("%s %T", path, v))
		}
		switch v := v.(type) {
		case map[string]any:
			for name, field := range v {
				// Which series of a metric exist depends on timing. TestCompatMetrics has their names and labels.
				if path == ".series" && (strings.Contains(name, "{") || strings.HasPrefix(name, "job")) {
					name = "*"
				}
				walk(path+"."+name, field)
			}
		case []any:
			for _, item := range v {
				walk(path+"[]", item)
			}
		}
	}
	var v any
	if json.Unmarshal([]byte(text), &v) == nil {
		walk("", v)
	}
	return shape
}

// missing returns the sorted elements of before that now lacks.
func missing(before, now []string) []string {
	gone := slices.DeleteFunc(slices.Clone(before), func(s string) bool { return slices.Contains(now, s) })
	slices.Sort(gone)
	return slices.Compact(gone)
}

// The make targets that the release's user pages show still exist.
func TestCompatMakeTargets(t *testing.T) {
	old := only(t, newest)
	atLeast(t, 18, len(shownTargets(old)), "make targets")
	wantOrdered(t, targetBreaks(old, current))
}

func TestCompatMakeTargetsPlanted(t *testing.T) {
	t.Parallel()
	old := writeTree(t, map[string]string{
		"Makefile":                    "X := 1\nkept moved: dep\n\techo a: b\ngone: ## text\nsecond:\nunshown:\n",
		"README.md":                   "Run `make kept`, which will make unshown files.\n```sh\nsudo make -C clone moved X=2 second\n```\n",
		"docs/relay/install.md":       "`make gone`",
		"docs/development/testing.md": "`make unshown`",
	})
	now := writeTree(t, map[string]string{"Makefile": ".PHONY: gone\ngone: X := 1\nkept:\n", "mk/a.mk": "moved:\n"})
	wantBreaks(t, targetBreaks(old, now), "make gone", "make second")
}

func targetBreaks(old, now tree) (breaks []string) {
	for _, target := range missing(shownTargets(old), makeTargets(now)) {
		breaks = append(breaks, "make "+target+": the target is gone")
	}
	return breaks
}

// shownTargets are the targets that follow the word make in the code of a tree's user pages.
func shownTargets(tr tree) []string {
	var words []string
	for _, arguments := range captures(`\bmake ([^#&|;\n]+)`, codeIn(tr.userPages())) {
		words = append(words, strings.Fields(arguments)...)
	}
	return slices.DeleteFunc(makeTargets(tr), func(target string) bool { return !slices.Contains(words, target) })
}

func makeTargets(tr tree) (targets []string) {
	text := tr.read("Makefile")
	for _, path := range tr.glob("mk/*.mk") {
		text += "\n" + tr.read(path)
	}
	for _, names := range captures(`(?m)^([a-z][a-z0-9 -]*):[^=#\n]*(?:#.*)?$`, text) {
		targets = append(targets, strings.Fields(names)...)
	}
	return targets
}
