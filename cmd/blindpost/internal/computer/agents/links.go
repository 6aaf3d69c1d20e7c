package agents

import (
	"os"
	"path/filepath"
	"strings"
)

const (
	// maxLinks and maxPath are the limits of Linux, beyond which no write succeeds.
	maxLinks = 40
	maxPath  = 4096

	separator = string(filepath.Separator)
)

// FollowLinks returns the file that a write to an absolute path reaches. Unlike [filepath.EvalSymlinks], it also
// follows a link whose target does not exist yet.
func FollowLinks(path string) string {
	if len(path) > maxPath {
		return path
	}
	budget := maxLinks
	return followLinks(path, &budget)
}

func followLinks(path string, budget *int) string {
	if resolved, err := filepath.EvalSymlinks(path); err == nil {
		return resolved
	}
	// Split, unlike Dir and Join, keeps a ".." that follows a link.
	dir, name := filepath.Split(strings.TrimRight(filepath.FromSlash(path), separator))
	if dir == "" || name == "" {
		return path
	}
	path = filepath.Join(followLinks(dir, budget), name)
	target, err := os.Readlink(path)
	if err != nil || *budget == 0 {
		return path
	}
	*budget--
	if !filepath.IsAbs(target) {
		target = filepath.Dir(path) + separator + target
	}
	return followLinks(target, budget)
}

// linkTarget returns where a write to a path ends up, if a link leads it elsewhere. Links above the project move
// all of its files alike, and do not count.
func (o origin) linkTarget(path string) (target string, elsewhere bool) {
	if !filepath.IsAbs(path) {
		if !filepath.IsAbs(o.dir) || len(o.dir) > maxPath {
			return "", false
		}
		path = o.dir + separator + path
	}
	expected := filepath.Clean(path)
	if rest := o.relative(expected); rest != expected {
		expected = filepath.Join(FollowLinks(o.project), rest)
	}
	target = FollowLinks(path)
	return target, filepath.Clean(target) != expected
}
