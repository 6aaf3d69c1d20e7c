package run

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"

	"blindpost/internal/shellquote"
)

var assignmentPrefix = regexp.MustCompile(`^\w+=`)

// program describes the first word of the command. By mistake that may be shell syntax, such as an assignment or a
// whole pipeline, which can hold a password.
type program struct {
	// path is the part of the word that messages may show.
	path string
	// advice says how to run shell syntax, and missing is the error of looking for it as a file. Both are empty for
	// any other word.
	advice  string
	missing error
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
	if end := strings.IndexAny(line, " \t\n|&;<>"); end >= 0 {
		return program{path: line[:end] + " ...", advice: "for a pipeline or a quoted command line, run `sh -c 'COMMAND LINE'`", missing: missing}
	}
	return program{path: word}
}

func (p program) name() string { return shellquote.Visible(filepath.Base(p.path)) }

// explain words the error of starting the program.
func (p program) explain(err error) error {
	err = fmt.Errorf("%s: %w", shellquote.Visible(p.path), withoutOperation(err))
	if p.advice == "" {
		return err
	}
	return fmt.Errorf("%w; %s", err, p.advice)
}
