package hook

import (
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"blindpost/cmd/blindpost/internal/computer/agents"
	"blindpost/cmd/blindpost/internal/computer/presence"
	"blindpost/internal/util/textfile"
	"blindpost/shared/client/skald"
)

// markers is the directory through which the hooks of different events talk to each other, without a connection to
// anything. Each file's name begins with the hashes of its key, and the hook of a later event removes the files that
// a key matches. There are four kinds:
//
//   - A marker stands for a hook that waits, and its removal ends that wait.
//   - An approval stands for a call that the phone has allowed. The end of that call then ends no other wait.
//   - A note is an [agents.Note].
//   - A remark holds a text that the user is shown at the end of the session.
type markers struct{ dir string }

const (
	markerPrefix = "waiting-"
	approvalWord = "approved"
	// staleAfter is the age at which a file must be from a hook that was killed.
	staleAfter = skald.Freshness + time.Hour
)

func shortHash(text string) string { return fmt.Sprintf("%.8x", sha256.Sum256([]byte(text))) }

// markerName returns the beginning of the names of the files that a key matches.
func markerName(k agents.Key) string {
	var name strings.Builder
	name.WriteString(markerPrefix)
	for _, part := range []string{k.Session, k.Agent, k.Call} {
		if part == "" {
			break
		}
		name.WriteString(shortHash(part) + "-")
	}
	return name.String()
}

// create fails if the file exists.
func (m markers) create(name string) error {
	if err := os.MkdirAll(m.dir, 0o700); err != nil {
		return err
	}
	f, err := os.OpenFile(filepath.Join(m.dir, name), os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	return f.Close()
}

// matching returns the files whose names have a prefix.
func (m markers) matching(prefix string) (found []marker) {
	entries, _ := os.ReadDir(m.dir) // without the directory nothing waits
	for _, entry := range entries {
		if strings.HasPrefix(entry.Name(), prefix) {
			found = append(found, marker(filepath.Join(m.dir, entry.Name())))
		}
	}
	return found
}

func (m markers) add(k agents.Key) (marker, error) {
	name := markerName(k) + rand.Text()
	return marker(filepath.Join(m.dir, name)), m.create(name)
}

func (m markers) addApproval(k agents.Key) {
	_ = m.create(markerName(k) + approvalWord + rand.Text()) // without it, an equal call's card is withdrawn too
}

func noteName(n agents.Note) string { return markerName(n.Key) + "note" + shortHash(n.Text) }

// tryAddNote reports whether the note is new.
func (m markers) tryAddNote(n agents.Note) bool {
	return !errors.Is(m.create(noteName(n)), fs.ErrExist)
}

func (m markers) hasNote(n agents.Note) bool {
	_, err := os.Lstat(filepath.Join(m.dir, noteName(n)))
	return err == nil
}

// record removes what an event ends, and then adds its notes.
func (m markers) record(event agents.Event) {
	ends := event.Ends
	if event.Ran != nil && !m.tryRemoveApproval(*event.Ran) {
		ends = append(ends, *event.Ran)
	}
	if len(ends) > 0 {
		m.remove(ends)
	}
	for _, note := range event.Notes {
		m.tryAddNote(note)
	}
}

func (m markers) tryRemoveApproval(k agents.Key) bool {
	return slices.ContainsFunc(m.matching(markerName(k)+approvalWord), func(file marker) bool { return os.Remove(string(file)) == nil })
}

// remove removes the files that the keys match, and stale ones.
func (m markers) remove(keys []agents.Key) {
	var prefixes []string
	for _, k := range keys {
		prefixes = append(prefixes, filepath.Join(m.dir, markerName(k)))
	}
	for _, file := range m.matching(markerPrefix) {
		isEnded := slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(string(file), prefix) })
		if isEnded || file.isStale() {
			file.remove()
		}
	}
}

// hasServedDialog reports whether a running hook serves a dialog in the session of a key.
func (m markers) hasServedDialog(k agents.Key) bool {
	return slices.ContainsFunc(m.matching(markerName(agents.Key{Session: k.Session})), marker.isServed)
}

// marker is the path of a file in [markers].
type marker string

func (m marker) remove() { _ = os.Remove(string(m)) } // another hook may have been faster

func (m marker) isRemoved() bool {
	_, err := os.Lstat(string(m))
	return errors.Is(err, fs.ErrNotExist)
}

func (m marker) isStale() bool {
	info, err := os.Lstat(string(m))
	return err == nil && time.Since(info.ModTime()) > staleAfter
}

// setServed writes the PID of this process into the marker, unless that has been removed.
func (m marker) setServed() {
	f, err := os.OpenFile(string(m), os.O_WRONLY|os.O_TRUNC, 0)
	if err != nil {
		return
	}
	defer f.Close()
	fmt.Fprint(f, os.Getpid())
}

func (m marker) isServed() bool {
	content, _ := textfile.ReadBytes(string(m), textfile.MaxNote)
	pid, err := strconv.Atoi(string(content))
	return err == nil && presence.Alive(pid)
}
