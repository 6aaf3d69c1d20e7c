package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"blindpost/cmd/blindpost/internal/cli"
)

const treeRoot = "../.."

// commandList says of each command in the docs which test runs it, or why none does.
const commandList = "cmd/blindpost/testdata/documented-commands.md"

var (
	codeBlock    = regexp.MustCompile("(?ms)^ *```(\\w*)\n(.*?)^ *```")
	codeSpan     = regexp.MustCompile("`([^`]+)`")
	shellComment = regexp.MustCompile(`(^|\s)#.*`)
)

func readInTree(t *testing.T, name string) string {
	t.Helper()
	content, err := os.ReadFile(filepath.Join(treeRoot, name))
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

type mention struct{ page, text string }

// mentions returns the lines of all shell blocks in the docs, and the inline code spans of their prose.
func mentions(t *testing.T) (lines, inText []mention) {
	top, _ := filepath.Glob(treeRoot + "/*.md")
	below, _ := filepath.Glob(treeRoot + "/[a-z]*/*.md")
	manual, _ := filepath.Glob(treeRoot + "/docs/*/*.md")
	examples, _ := filepath.Glob(treeRoot + "/examples/*/README.md")
	for _, path := range slices.Concat(top, below, manual, examples) {
		name := strings.TrimPrefix(filepath.ToSlash(path), treeRoot+"/")
		page := readInTree(t, name)
		for _, line := range shellLines(page) {
			lines = append(lines, mention{name, line})
		}
		for _, code := range codeSpan.FindAllStringSubmatch(codeBlock.ReplaceAllString(page, ""), -1) {
			inText = append(inText, mention{name, strings.Join(strings.Fields(code[1]), " ")})
		}
	}
	if len(lines) < 50 || len(inText) < 500 {
		t.Fatalf("%d lines and %d quotes were seen: not all the docs", len(lines), len(inText))
	}
	return lines, inText
}

// shellLines are the commands in the shell blocks of a page, without comments and with single spaces.
func shellLines(page string) (lines []string) {
	for _, block := range codeBlock.FindAllStringSubmatch(page, -1) {
		if block[1] != "sh" && block[1] != "bash" {
			continue
		}
		for line := range strings.Lines(strings.ReplaceAll(block[2], "\\\n", "")) {
			if words := strings.Fields(shellComment.ReplaceAllString(line, "")); len(words) > 0 {
				lines = append(lines, strings.Join(words, " "))
			}
		}
	}
	return lines
}

// commandPattern is a command in commandList, where * stands for any text.
type commandPattern struct {
	text string
	re   *regexp.Regexp
}

func patternsIn(list string) (patterns []commandPattern) {
	for _, row := range regexp.MustCompile("(?m)^\\| (`.*`) \\| .+ \\|$").FindAllStringSubmatch(list, -1) {
		for _, code := range codeSpan.FindAllStringSubmatch(row[1], -1) {
			re := regexp.MustCompile("^" + strings.ReplaceAll(regexp.QuoteMeta(code[1]), `\*`, ".*") + "$")
			patterns = append(patterns, commandPattern{code[1], re})
		}
	}
	return patterns
}

func matchesAny(patterns []commandPattern, line string) bool {
	return slices.ContainsFunc(patterns, func(p commandPattern) bool { return p.re.MatchString(line) })
}

// guideSection returns the last section of commandList. It lists the examples of the user guide that need no script.
func guideSection(t *testing.T) string {
	_, section, _ := strings.Cut(readInTree(t, commandList), "\n## In the user guide\n")
	return section
}

func TestEachCommandInTheDocsIsAccountedFor(t *testing.T) {
	lines, _ := mentions(t)
	patterns := patternsIn(readInTree(t, commandList))
	for _, p := range patterns {
		if !slices.ContainsFunc(lines, func(m mention) bool { return p.re.MatchString(m.text) }) {
			t.Errorf("%s lists `%s`, which no page has", commandList, p.text)
		}
	}
	for _, m := range lines {
		if !slices.Contains(guidePages, m.page) && !matchesAny(patterns, m.text) {
			t.Errorf("%s has `%s`: say in %s which test runs it, or why none does", m.page, m.text, commandList)
		}
	}
}

// splitNested makes a mention of its own of a blindpost command that `blindpost run` runs, because it has its own flags.
func splitNested(all []mention) (split []mention) {
	for _, m := range all {
		outer, inner, isNested := strings.Cut(m.text, " -- blindpost ")
		split = append(split, mention{m.page, outer})
		if isNested {
			split = append(split, mention{m.page, "blindpost " + inner})
		}
	}
	return split
}

// Every make target, blindpost command and flag that the docs mention must exist.
func TestCommandsInTheDocsExist(t *testing.T) {
	makefile, helps := readInTree(t, "Makefile"), map[string]string{}
	included, _ := filepath.Glob(treeRoot + "/mk/*.mk")
	for _, path := range included {
		makefile += "\n" + readInTree(t, "mk/"+filepath.Base(path))
	}
	target := regexp.MustCompile(`(?:^| )make ([a-z][a-z0-9-]*)`)
	call := regexp.MustCompile(`^(?:sudo (?:-u \w+ )?|bin/)?blindpost ([a-z]+)([^|]*)`)
	flag := regexp.MustCompile(` --[a-z0-9-]+`)
	for _, m := range splitNested(slices.Concat(mentions(t))) {
		if found := target.FindStringSubmatch(m.text); found != nil && !strings.Contains(makefile, "\n"+found[1]+":") {
			t.Errorf("%s has `%s`: there is no such target", m.page, m.text)
		}
		found := call.FindStringSubmatch(m.text)
		if found == nil {
			continue
		}
		command, ask := found[1], "--help"
		if command == "serve" || command == "health" {
			ask = "--help-all"
		}
		if helps[command] == "" {
			var out strings.Builder
			if commands().Run(t.Context(), cli.Env{Stdout: &out, Stderr: &out}, []string{command, ask}) != helpStatus(command) {
				t.Errorf("%s has `%s`: %s", m.page, m.text, &out)
			}
			helps[command] = out.String() + " --help " + ask
		}
		for _, name := range flag.FindAllString(found[2], -1) {
			if !slices.Contains(flag.FindAllString(helps[command], -1), name) {
				t.Errorf("%s has `%s`: there is no flag%s", m.page, m.text, name)
			}
		}
	}
}
