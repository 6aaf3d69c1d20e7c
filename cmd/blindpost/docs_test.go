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

// mentions are the lines of all shell blocks in the docs, and the code in their running text.
func mentions(t *testing.T) (lines, inText []mention) {
	top, _ := filepath.Glob(treeRoot + "/*.md")
	below, _ := filepath.Glob(treeRoot + "/[a-z]*/*.md")
	for _, path := range append(top, below...) {
		name := strings.TrimPrefix(filepath.ToSlash(path), treeRoot+"/")
		page := readInTree(t, name)
		for _, block := range codeBlock.FindAllStringSubmatch(page, -1) {
			for line := range strings.Lines(strings.ReplaceAll(block[2], "\\\n", "")) {
				if words := strings.Fields(shellComment.ReplaceAllString(line, "")); len(words) > 0 && slices.Contains([]string{"sh", "bash"}, block[1]) {
					lines = append(lines, mention{name, strings.Join(words, " ")})
				}
			}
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

func TestEachCommandInTheDocsIsAccountedFor(t *testing.T) {
	lines, _ := mentions(t)
	left := slices.Clone(lines)
	for _, row := range regexp.MustCompile("(?m)^\\| (`.*`) \\| .+ \\|$").FindAllStringSubmatch(readInTree(t, commandList), -1) {
		for _, pattern := range codeSpan.FindAllStringSubmatch(row[1], -1) {
			re := regexp.MustCompile("^" + strings.ReplaceAll(regexp.QuoteMeta(pattern[1]), `\*`, ".*") + "$")
			matches := func(m mention) bool { return re.MatchString(m.text) }
			if !slices.ContainsFunc(lines, matches) {
				t.Errorf("%s lists %s, which no page has", commandList, pattern[0])
			}
			left = slices.DeleteFunc(left, matches)
		}
	}
	for _, m := range left {
		t.Errorf("%s has `%s`: say in %s which test runs it, or why none does", m.page, m.text, commandList)
	}
}

func TestCommandsInTheDocsExist(t *testing.T) {
	makefile, helps := readInTree(t, "Makefile"), map[string]string{}
	included, _ := filepath.Glob(treeRoot + "/mk/*.mk")
	for _, path := range included {
		makefile += "\n" + readInTree(t, "mk/"+filepath.Base(path))
	}
	target := regexp.MustCompile(`(?:^| )make ([a-z][a-z0-9-]*)`)
	call := regexp.MustCompile(`^(?:sudo (?:-u \w+ )?|bin/)?blindpost ([a-z]+)([^|]*)`)
	flag := regexp.MustCompile(` --[a-z0-9-]+`)
	for _, m := range slices.Concat(mentions(t)) {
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
