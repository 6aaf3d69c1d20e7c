package statefile

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"blindpost/internal/app/inbox"
	"blindpost/internal/util/atomicfile"
	"blindpost/shared/client/skald"
)

// The file of the outbox begins with a snapshot, and each later change is appended. It is written anew when the changes
// would outgrow the snapshot, so the bytes written stay proportional to those stored. That also happens when no
// notification is left, so that no text stays behind.
//
// An SD card needs that bound on writes. The changes have no file of their own, which could be missing from a backup. A
// file for each notification would take a write for each member of a batch, and could not commit them together.

const (
	// maxOutboxFile is the size above which a file is damaged, in bytes. JSON has up to six bytes for one of text.
	maxOutboxFile = 16 * inbox.MaxQueuedBytes
	// maxSalvaged is how many bytes of a larger file are searched for intact entries.
	maxSalvaged = 2 * inbox.MaxQueuedBytes
)

// OutboxFile reads and writes one outbox. It is not safe for concurrent use.
type OutboxFile struct {
	path string
	// Saved is what the file says, or what can be trusted of that if isDamaged is set.
	Saved     inbox.Snapshot
	isDamaged bool
	// needsJournal says that part of Saved is only in the journal of v0.5.0.
	needsJournal bool

	// info describes the file as it was last read or written. If it is nil, the next write replaces the file.
	info fs.FileInfo
	// snapshotEnd and recordsEnd are the offsets at which the first and the last change end.
	snapshotEnd, recordsEnd int64
}

// read changes nothing on the disk, so it needs no lock.
func (f *OutboxFile) read() error {
	doc, info, err := readStart(f.path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if hasLaterFormat(doc) {
		return f.laterVersionError()
	}
	f.isDamaged = info.Size() > maxOutboxFile
	if !f.isDamaged && f.readIntact(doc) {
		f.info = info
		return nil
	}
	if records := findRecords(doc); len(records) > 0 || bytes.Contains(doc, []byte(headerChecksum)) {
		f.Saved = replay(records)
		f.isDamaged = true
	} else if err := f.readOlder(doc); err != nil {
		return err
	}
	if f.isDamaged {
		f.Saved = f.Saved.Salvaged(rand.Text()[:16])
	}
	return nil
}

// readIntact reads a file that has all the records which its header promises, and reports whether it is one.
func (f *OutboxFile) readIntact(doc []byte) bool {
	header, isValid := decodeHeader(doc)
	if !isValid {
		return false
	}
	records, ends := decodeChanges(doc, header)
	if !slices.Contains(ends, header.synced) {
		return false
	}
	f.Saved = replay(records)
	f.snapshotEnd = ends[0]
	f.recordsEnd = ends[len(ends)-1]
	return true
}

func (f *OutboxFile) laterVersionError() error {
	return fmt.Errorf("%s was written by a later version of Blindpost: upgrade, or remove the file", f.path)
}

// readStart returns all of a file, or only its start if it is over maxOutboxFile.
func readStart(path string) ([]byte, fs.FileInfo, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, nil, err
	}
	defer func() { _ = file.Close() }()
	info, err := file.Stat()
	if err != nil {
		return nil, nil, err
	}
	size := info.Size()
	if size > maxOutboxFile {
		size = maxSalvaged
	}
	doc := make([]byte, size)
	n, err := io.ReadFull(file, doc)
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) { // a failed append is being taken back
		err = nil
	}
	return doc[:n], info, err
}

// OpenOutbox is for the holder of the state's lock. It keeps a copy of a damaged outbox, and removes the texts that a
// killed process or a discarded backlog has left. After an error nothing may be written, because the file may
// hold notifications.
func OpenOutbox(path string) (f *OutboxFile, wasDamaged bool, _ error) {
	atomicfile.Sweep(filepath.Dir(path))
	f = &OutboxFile{path: path}
	if err := f.read(); err != nil {
		return f, false, err
	}
	if !f.needsJournal {
		f.removeJournal()
	}
	if f.isDamaged {
		if err := backUpDamaged(path); err != nil {
			return f, true, err
		}
		_ = f.rewrite(f.Saved) // the next write tries again
		return f, true, nil
	}
	if f.info != nil && len(f.Saved.Queued) > 0 {
		// A killed process may have written what it has not synced. A caller that repeats its call changes nothing,
		// and would be told that its notification is on the disk.
		_ = f.appendRecords(nil) // after a failure the next write replaces the file
		atomicfile.SyncDirectory(filepath.Dir(path))
	}
	return f, false, nil
}

// Write returns when a snapshot is durable. After a crash, either all of it counts or the one before it.
func (f *OutboxFile) Write(next inbox.Snapshot) error {
	if !f.isUntouched() {
		return f.rewrite(next)
	}
	change, differs := f.Saved.ChangeTo(next)
	if !differs {
		f.Saved = next
		return nil
	}
	if len(f.Saved.Queued) == 0 || len(next.Queued) == 0 {
		return f.rewrite(next)
	}
	lines, err := encodeRecords(change)
	if err != nil {
		return err
	}
	if f.recordsEnd+int64(len(lines)) > 2*f.snapshotEnd {
		return f.rewrite(next)
	}
	if err := f.appendRecords(lines); err != nil {
		_ = f.appendRecords(nil) // takes back what was written, because a full disk has no room for a rewrite
		return err
	}
	f.Saved = next // the following snapshot shares its unchanged notifications, which makes the comparison fast
	return nil
}

// isUntouched reports whether the file is as it was read or written. A user may have deleted or restored it.
func (f *OutboxFile) isUntouched() bool {
	info, err := os.Stat(f.path)
	if err != nil || f.info == nil {
		return false
	}
	return os.SameFile(info, f.info) && info.Size() == f.info.Size() && info.ModTime().Equal(f.info.ModTime())
}

func (f *OutboxFile) rewrite(next inbox.Snapshot) error {
	doc, header, err := encodeOutbox(next)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(f.path), 0o700); err != nil { // that of a secret may be new
		return err
	}
	if err := atomicfile.Write(f.path, doc, 0o600); err != nil {
		return err
	}
	info, _ := os.Stat(f.path) // without it the next write is whole too
	*f = OutboxFile{path: f.path, Saved: next, info: info, snapshotEnd: header.synced, recordsEnd: header.synced}
	f.removeJournal()
	return nil
}

// removeJournal is for one whose lines do not count. If that fails, the next rewrite tries again.
func (f *OutboxFile) removeJournal() { _ = os.Remove(f.path + journalSuffix) }

// appendRecords replaces whatever follows the last complete change by lines and the trailer, and syncs the file.
func (f *OutboxFile) appendRecords(lines []byte) error {
	f.info = nil
	file, err := os.OpenFile(f.path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	end := f.recordsEnd + int64(len(lines))
	_, err = file.WriteAt(append(lines, outboxTrailer...), f.recordsEnd)
	if err == nil {
		err = errors.Join(file.Truncate(end+int64(len(outboxTrailer))), file.Sync())
	}
	if err == nil {
		// The header must never be ahead of the disk. It may be behind, so it needs no sync of its own.
		_, err = file.WriteAt(outboxHeader{format: recordFormat, synced: end}.encode(), 0)
	}
	if err := errors.Join(err, file.Close()); err != nil {
		return err
	}
	f.recordsEnd = end
	f.info, _ = os.Stat(f.path)
	return nil
}

// OutboxPath returns the path of the outbox, which is beside the state file. An exported secret has no state file, so
// its outbox is in dir. If dir is empty too, the result is "".
func (p Place) OutboxPath(dir string) string {
	if !p.IsSecret() {
		return p.state + ".outbox"
	}
	state, err := skald.ParseState(p.secret.State)
	if dir == "" || err != nil {
		return ""
	}
	// It is named after the identity, so that a new export of the same state continues it.
	name := sha256.Sum256(append([]byte("blindpost outbox\x00"), state.Seed[:]...))
	return filepath.Join(dir, fmt.Sprintf("secret-%x.outbox", name[:8]))
}

func isMissing(path string) bool {
	_, err := os.Lstat(path)
	return err != nil
}

// OutboxHasWork reports whether a background process would have anything to do with an outbox. It needs no lock.
func OutboxHasWork(path string) (bool, error) {
	// A journal of v0.5.0 means work, also if its backlog was discarded and only the texts are left to remove.
	if !isMissing(path + journalSuffix) {
		return true, nil
	}
	file := OutboxFile{path: path}
	if err := file.read(); err != nil {
		return false, err
	}
	return file.Saved.HasWork() || file.isDamaged, nil
}

// CountOutbox returns how many notifications wait in an outbox. It needs no lock.
func CountOutbox(path string) (int, error) {
	file := OutboxFile{path: path}
	if err := file.read(); err != nil {
		return 0, err
	}
	if file.isDamaged {
		return 0, fmt.Errorf("%s is damaged", path)
	}
	return len(file.Saved.Queued), nil
}
