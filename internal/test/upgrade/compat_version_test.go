//go:build long

package upgrade

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/mod/semver"
)

// Each release has a section of its own in the changelog, and this tree has a higher version than all of them.
// Package managers, `setup` and `aws deploy` go by the version.
func TestCompatVersions(t *testing.T) {
	only(t, newest)
	wantNone(t, versionBreaks(current))
}

// The check must report a changelog in which two version headings were deliberately spoiled.
func TestCompatVersionsPlanted(t *testing.T) {
	t.Parallel()
	changelog := strings.NewReplacer("## "+current.version(), "## Unreleased", "## v0.2.0", "## Commit 5df036dc").Replace(current.read("CHANGELOG.md"))
	wantBreaks(t, versionBreaks(writeTree(t, map[string]string{"CHANGELOG.md": changelog})), "no section v0.2.0", "is not above")
}

func versionBreaks(tr tree) (breaks []string) {
	for _, r := range releases {
		if !strings.Contains(tr.read("CHANGELOG.md"), fmt.Sprintf("\n## %s\n\nThis is commit %s", r.version, r.commit)) {
			breaks = append(breaks, fmt.Sprintf("the changelog has no section %s that names the commit %s", r.version, r.commit))
		}
	}
	if semver.Compare(tr.version(), newest.version) <= 0 {
		breaks = append(breaks, fmt.Sprintf("the version %s is not above the release %s: begin a new section in the changelog", tr.version(), newest.version))
	}
	return breaks
}

// Builds know their commit in a clone, with changes, and in a source archive that lies inside another repository.
func TestCompatVersionsCommit(t *testing.T) {
	only(t, newest)
	const script, source = "packaging/commit", "cmd/blindpost/internal/cli/version.go"
	clone := writeTree(t, map[string]string{script: current.read(script), source: current.read(source), ".gitattributes": current.read(".gitattributes")})
	wantCommit := func(tr tree, want string) {
		t.Helper()
		if got := strings.TrimSpace(must(tr.run("sh", script))); got != want {
			t.Errorf("%s prints %q, want %q", script, got, want)
		}
	}
	wantCommit(clone, "")
	git := func(args ...string) string {
		identity := []string{"-c", "user.name=Test", "-c", "user.email=test@example.org", "-c", "commit.gpgsign=false"}
		return must(clone.run("git", append(identity, args...)...))
	}
	git("init", "-q")
	git("add", ".")
	wantCommit(clone, "")
	git("commit", "-qm", "First")
	commit := git("rev-parse", "HEAD")[:12]
	wantCommit(clone, commit)

	git("archive", "--prefix", "archive/", "-o", "archive.tar", "HEAD")
	must(clone.run("tar", "-xf", "archive.tar"))
	git("commit", "--allow-empty", "-qm", "Second")
	archive := tree{"archive", filepath.Join(clone.dir, "archive")}
	wantCommit(archive, commit)
	if !strings.Contains(archive.read(source), `const archivedCommit = "`+commit) {
		t.Errorf("in an archive, %s does not have the commit", source)
	}

	check(os.Remove(filepath.Join(clone.dir, source)))
	wantCommit(clone, git("rev-parse", "HEAD")[:12]+"+dirty")
}
