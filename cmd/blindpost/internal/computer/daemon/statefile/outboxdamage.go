package statefile

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"blindpost/internal/util/atomicfile"
)

// The outbox is the file in which queued notifications wait for the relay. If it is corrupt, the background process
// backs it up for the user to inspect, and warns the next command that sends something.

const (
	// damagedSuffix ends the name under which a damaged file is kept.
	damagedSuffix = ".damaged"
	// unreportedSuffix ends the name of an empty file that exists until a caller has been warned of damage. The
	// process that finds the damage may end before it has such a caller.
	unreportedSuffix = ".unreported"
)

// backUpDamaged copies the files of a damaged outbox. They also stay in place until their intact entries are written
// anew, so that a crash in between loses none.
func backUpDamaged(path string) error {
	_ = os.WriteFile(path+unreportedSuffix, nil, 0o600) // status names the damage without it
	err := errors.Join(backUpFile(path), backUpFile(path+journalSuffix))
	atomicfile.SyncDirectory(filepath.Dir(path))
	return err
}

// backUpFile gives a file, if it exists, a second name that ends in damagedSuffix. It replaces no earlier copy.
func backUpFile(path string) error {
	if isMissing(path) {
		return nil
	}
	name := path + damagedSuffix
	for n := 2; !isMissing(name); n++ {
		if haveSameContent(path, name) {
			return nil
		}
		name = fmt.Sprintf("%s.%d%s", path, n, damagedSuffix)
	}
	if os.Link(path, name) == nil { // unlike a copy, a link needs no room on the disk
		return nil
	}
	doc, _, err := readStart(path)
	if err != nil {
		return err
	}
	return atomicfile.Create(name, doc, 0o600)
}

func haveSameContent(a, b string) bool {
	first, _, errFirst := readStart(a)
	second, _, errSecond := readStart(b)
	return errFirst == nil && errSecond == nil && bytes.Equal(first, second)
}

// DamageFault names the damaged files that were kept of an outbox, or is empty.
func DamageFault(path string) string {
	var backups []string
	entries, _ := os.ReadDir(filepath.Dir(path)) // without the directory there is no outbox
	for _, entry := range entries {
		rest, isOfOutbox := strings.CutPrefix(entry.Name(), filepath.Base(path))
		if isOfOutbox && strings.HasSuffix(rest, damagedSuffix) {
			backups = append(backups, path+rest)
		}
	}
	const lead = "the outbox was damaged, so some of its notifications may be lost: read "
	switch len(backups) {
	case 0:
		return ""
	case 1:
		return lead + backups[0] + ", and remove it"
	}
	return lead + strings.Join(backups, " and ") + ", and remove them"
}

// ClaimDamageReport reports whether an outbox has damage that no caller has heard of, and records that this one does.
func ClaimDamageReport(path string) bool {
	return !errors.Is(os.Remove(path+unreportedSuffix), fs.ErrNotExist)
}
