//go:build unix

package admin

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"blindpost/shared/standalone"
)

// Only root can give a folder to another user. For anybody else this shows that a restore has nothing to say about owners.
func TestARestoredDatabaseBelongsToTheOwnerOfItsFolder(t *testing.T) {
	backup := filepath.Join(t.TempDir(), "backup")
	folder := t.TempDir()
	startRelay(t, nil).want(0, "verified", "backup", backup)
	user, root := os.Geteuid(), os.Geteuid() == 0
	if root {
		user = 65532
		must(t, os.Chown(folder, user, user))
	}
	said := wantAdmin(t, 0, "verified", "restore", backup, "--data-dir", folder)
	info, err := os.Stat(filepath.Join(folder, standalone.DatabaseFile))
	must(t, err)
	if uid, _, _ := ownerOf(info); uid != user || strings.Contains(said, "chown") {
		t.Errorf("the database belongs to %d, want %d and no advice to chown: %s", uid, user, said)
	}
	said = wantAdmin(t, 0, "verified", "restore", backup, "--data-dir", filepath.Join(folder, "new"))
	if strings.Contains(said, "belong to root") != root {
		t.Errorf("a restore into a new folder printed %q, want the warning about root: %v", said, root)
	}
}
