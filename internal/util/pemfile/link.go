package pemfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// maxLinks is how many symbolic links in a row Linux follows.
const maxLinks = 40

// explainBrokenLink adds the missing target to the error of reading a symbolic link. certbot's folder live holds only
// links, so a container that mounts that folder alone lists files of which "no such file" is all that the system says.
func explainBrokenLink(readErr error, path string) error {
	if !errors.Is(readErr, fs.ErrNotExist) {
		return readErr
	}
	target := followLinks(path)
	if target == path {
		return readErr
	}
	return fmt.Errorf("%w: it is a symbolic link to %s, which is missing; a container must mount the link's target too", readErr, target)
}

// followLinks returns the path at which a chain of symbolic links ends. Unlike filepath.EvalSymlinks, it does not
// require that path to exist.
func followLinks(path string) string {
	for range maxLinks {
		target, err := os.Readlink(path)
		if err != nil {
			break
		}
		// A relative target starts at the link's real folder, which matters for "..".
		folder, err := filepath.EvalSymlinks(filepath.Dir(path))
		if err == nil && !filepath.IsAbs(target) {
			target = filepath.Join(folder, target)
		}
		path = target
	}
	return path
}
