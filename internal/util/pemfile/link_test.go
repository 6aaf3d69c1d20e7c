package pemfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// certbot's folder live holds only links into its folder archive, which a container may lack.
func TestReadNamesTheMissingTargetOfALink(t *testing.T) {
	root, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	live := filepath.Join(root, "live", "relay.example")
	target := filepath.Join(root, "archive", "relay.example", "fullchain1.pem")
	err = errors.Join(
		os.MkdirAll(live, 0o700),
		os.Symlink("../../archive/relay.example/fullchain1.pem", filepath.Join(live, "fullchain.pem")),
		os.Symlink(filepath.Join(live, "fullchain.pem"), filepath.Join(root, "link-to-link.pem")),
		os.Symlink(live, filepath.Join(root, "linked-folder")),
	)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"live/relay.example/fullchain.pem", "link-to-link.pem", "linked-folder/fullchain.pem"} {
		path := filepath.Join(root, name)
		_, err := Read(path)
		if !errors.Is(err, fs.ErrNotExist) {
			t.Fatalf("Read(%s) = %v, want fs.ErrNotExist", name, err)
		}
		for _, want := range []string{path, "symbolic link", target} {
			if !strings.Contains(err.Error(), want) {
				t.Errorf("Read(%s) = %v, want %q in it", name, err, want)
			}
		}
	}
	if _, err := Read(filepath.Join(live, "absent.pem")); !errors.Is(err, fs.ErrNotExist) || strings.Contains(err.Error(), "symbolic link") {
		t.Errorf("Read of an absent file = %v, want fs.ErrNotExist and no word of a link", err)
	}
}
