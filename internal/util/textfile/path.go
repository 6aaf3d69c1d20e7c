package textfile

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
)

// unexpanded matches what only a shell understands: ~user, $NAME, ${NAME} and %NAME%.
var unexpanded = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^~|\$\{|(^|[/\\])(\$(env:)?[A-Za-z_]\w*|%\w+%)([/\\]|$)`)
})

// Path returns the path that a person means by name. No shell has seen a name in a settings
// file, in a service's environment or in --flag=~/x, so Path drops the quotes and white
// space around it and expands a leading ~. It refuses variables, ~user and URLs, which
// would otherwise become folders of these names.
//
// A file, or a folder that is not empty, that has exactly this name stays in use; see
// [IsLiteral]. No error quotes name, which may be a secret that was given by mistake.
func Path(name string) (string, error) {
	path, err := expand(name)
	if (err != nil || path != name) && inUse(name) {
		return name, nil
	}
	return path, err
}

// IsLiteral reports whether [Path] has kept a path that it would have expanded or refused,
// because that path is in use.
func IsLiteral(path string) bool {
	expanded, err := expand(path)
	return err != nil || expanded != path
}

func expand(name string) (string, error) {
	name = Unquote(name)
	rest, tilde := strings.CutPrefix(name, "~")
	inHome := tilde && (rest == "" || os.IsPathSeparator(rest[0]))
	if !inHome {
		rest = name
	}
	scheme, _, isURL := strings.Cut(name, "://")
	switch {
	case isURL && len(scheme) > 1 && !strings.ContainsAny(scheme, `/\`):
		return "", errors.New("this is a URL: give a path on this computer")
	case unexpanded().MatchString(rest):
		return "", errors.New("variables and ~user are not expanded in a path: write it out, or begin it with ~/")
	case !inHome:
		return name, nil
	}
	home, err := os.UserHomeDir()
	if err != nil {
		return "", errors.New("~ cannot be expanded, as this process has no home folder: write the path out")
	}
	return filepath.Join(home, rest), nil
}

func inUse(path string) bool {
	info, err := os.Stat(path)
	if err != nil || !info.IsDir() {
		return err == nil
	}
	entries, err := os.ReadDir(path)
	return err != nil || len(entries) > 0
}
