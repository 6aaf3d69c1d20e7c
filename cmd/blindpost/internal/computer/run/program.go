package run

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"

	"blindpost/internal/util/shellquote"
)

var (
	assignmentPrefix = regexp.MustCompile(`^\w+=`)
	// shellSyntax matches what is common in a command line and rare in a path: an operator, a flag or a second path.
	shellSyntax = regexp.MustCompile(`[|;<>\n]|&&|\s-\S|\s[.~]*/`)
)

// program describes the first word of the command. By mistake that may be shell syntax, such as an assignment or a
// whole pipeline, which can hold a password.
type program struct {
	// path is the part of the word that messages may show.
	path string
	// advice is the next step if path is shortened, and missing is the error of looking for the word as a file. Both
	// are empty for any other word.
	advice  string
	missing error
	// isPartialPath says that path seems to end inside the name of a folder or file.
	isPartialPath bool
}

func findProgram(word string) program {
	if _, err := exec.LookPath(word); err == nil || errors.Is(err, exec.ErrDot) {
		return program{path: word}
	}
	_, missing := os.Lstat(word)
	if missing == nil {
		return program{path: word}
	}
	line := strings.TrimSpace(word)
	if prefix := assignmentPrefix.FindString(line); prefix != "" {
		return program{path: prefix + "...", advice: "to set a variable, run `env NAME=VALUE COMMAND`", missing: missing}
	}
	folder := existingFolder(line)
	end := strings.IndexAny(line[len(folder):], " \t\n|&;<>")
	if end < 0 {
		return program{path: word}
	}
	first := line[:len(folder)+end]
	p := program{path: first + " ...", advice: "for a pipeline or a quoted command line, run `sh -c 'COMMAND LINE'`", missing: missing}
	hasFolder := filepath.Base(line) != line
	needsShell := strings.IndexAny(line, "~$") == 0 || shellSyntax.MatchString(line[len(first):])
	if !hasFolder || needsShell || isProgram(first) {
		return p
	}
	if filepath.Base(first) == first { // "My Passport/job" and "source bin/job" have the same form
		p.advice = "check that the path is right; " + p.advice
	} else {
		p.isPartialPath = true
		p.advice = "check that the path is right and its disk is mounted (the rest is left out, because it could be arguments)"
	}
	return p
}

// existingFolder returns the leading folders of a path, as far as they exist. Their names are not arguments, even if
// they contain spaces.
func existingFolder(path string) (folder string) {
	for i := range len(path) {
		if !os.IsPathSeparator(path[i]) {
			continue
		}
		if info, err := os.Stat(path[:i+1]); err != nil || !info.IsDir() {
			break
		}
		folder = path[:i+1]
	}
	return folder
}

// isProgram reports whether a name is on the PATH or is a file, which may only lack the permission to execute.
func isProgram(name string) bool {
	if _, err := exec.LookPath(name); err == nil {
		return true
	}
	info, err := os.Stat(name)
	return err == nil && !info.IsDir()
}

func (p program) name() string {
	if p.isPartialPath {
		return shellquote.Visible(p.path) // its last element alone would not identify the job
	}
	return shellquote.Visible(filepath.Base(p.path))
}

// explain words the error of starting the program.
func (p program) explain(err error) error {
	err = fmt.Errorf("%s: %w", shellquote.Visible(p.path), withoutOperation(err))
	if p.advice == "" {
		return err
	}
	return fmt.Errorf("%w; %s", err, p.advice)
}
