package daemon

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"blindpost/internal/atomicfile"
	"blindpost/internal/inbox"
)

// The outbox is a file with a snapshot, and a journal beside it with one line for each later change. The snapshot is
// written anew when the journal would outgrow it, so the bytes written stay proportional to those stored. That also
// happens when no notification is left, so that no text stays behind.

// The formats of the file. A new one is needed when a release could not read it without losing something.
const (
	// wholeFormat has no journal. An outbox in which nothing waits has it, so that v0.4.0 can go on from there.
	wholeFormat   = 1
	journalFormat = 2
)

const (
	journalSuffix = ".journal"
	// damagedSuffix ends the name under which a file that cannot be read is kept.
	damagedSuffix = ".damaged"
	// maxOutboxFile bounds what is read of either file, in bytes. v0.4.0 writes up to six bytes for one of text.
	maxOutboxFile = 16 * inbox.MaxQueuedBytes
)

var errDamagedOutbox = errors.New("the outbox is damaged")

// outboxHead is the JSON of STATE.outbox.
type outboxHead struct {
	Format int `json:"format"`
	// Journal is a random name, which the lines of the journal repeat. Lines with another are left from an earlier file.
	Journal string `json:"journal,omitempty"`
	inbox.Snapshot
}

// journalLine is a line of STATE.outbox.journal.
type journalLine struct {
	Journal string `json:"journal"`
	inbox.Change
}

// outboxFile reads and writes one outbox. It is not safe for concurrent use.
type outboxFile struct {
	path string
	// saved is what both files say together.
	saved inbox.Snapshot
	// head describes the file at path, and is nil if there is none.
	head fs.FileInfo
	// journal is empty if the file has none. journalSize counts the bytes of the lines that belong to it.
	journal     string
	journalSize int64
}

// read changes nothing on the disk, so it needs no lock. A journal without its file is a discarded backlog.
func (f *outboxFile) read() error {
	doc, info, err := readStart(f.path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	var head outboxHead
	err = json.Unmarshal(doc, &head) // its error is not passed on, because it may quote a text
	if info.Size() > maxOutboxFile {
		_, _ = fmt.Sscanf(string(doc), `{"format":%d`, &head.Format) // a later version may allow more
		err = errDamagedOutbox
	}
	if head.Format > journalFormat {
		return fmt.Errorf("%s is of a later version of Blindpost: upgrade, or remove the file", f.path)
	}
	if err != nil || head.Format < wholeFormat {
		return fmt.Errorf("failed to read %s: %w", f.path, errDamagedOutbox)
	}
	f.saved = head.Snapshot
	f.head = info
	f.journal = head.Journal
	if f.journal == "" {
		return nil
	}
	return f.readJournal()
}

func (f *outboxFile) readJournal() error {
	doc, info, err := readStart(f.path + journalSuffix)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	damaged := fmt.Errorf("failed to read %s: %w", f.path+journalSuffix, errDamagedOutbox)
	if info.Size() > maxOutboxFile {
		return damaged
	}
	rest := len(doc)
	for text := range bytes.Lines(doc) {
		rest -= len(text)
		// A crash leaves the last line short, or with blocks of zeros. Nobody was told that it is saved.
		isTorn := !bytes.HasSuffix(text, []byte("\n")) || bytes.IndexByte(text, 0) >= 0
		if rest == 0 && isTorn {
			return nil
		}
		var line journalLine
		if json.Unmarshal(text, &line) != nil {
			return damaged
		}
		if line.Journal == f.journal {
			f.saved = f.saved.Apply(line.Change)
			f.journalSize += int64(len(text))
		}
	}
	return nil
}

// readStart returns all of a file, or only its first bytes if it is over maxOutboxFile.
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
		size = 64
	}
	doc := make([]byte, size)
	n, err := io.ReadFull(file, doc)
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) { // a failed append is being taken back
		err = nil
	}
	return doc[:n], info, err
}

// openOutbox is for the holder of the state's lock. It sets a damaged outbox aside, and removes the texts that a
// killed process or a discarded backlog has left. After an error nothing may be written, because the files may
// hold notifications.
func openOutbox(path string) (f *outboxFile, wasDamaged bool, _ error) {
	atomicfile.Sweep(filepath.Dir(path))
	f = &outboxFile{path: path}
	err := f.read()
	if errors.Is(err, errDamagedOutbox) {
		return &outboxFile{path: path}, true, setAside(path)
	}
	if err == nil && f.journalSize == 0 {
		f.removeJournal()
	}
	return f, false, err
}

func setAside(path string) error {
	// The journal goes first, because without its file it would count as discarded.
	journal := path + journalSuffix
	if err := os.Rename(journal, journal+damagedSuffix); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return os.Rename(path, path+damagedSuffix)
}

// write returns when a snapshot is durable. After a crash, either all of it counts or the one before it.
func (f *outboxFile) write(next inbox.Snapshot) error {
	if !f.isIntact() {
		return f.rewrite(next)
	}
	change, differs := f.saved.ChangeTo(next)
	if !differs {
		return nil
	}
	if f.journal == "" || len(next.Queued) == 0 {
		return f.rewrite(next)
	}
	line, err := encodeLine(journalLine{Journal: f.journal, Change: change})
	if err != nil {
		return err
	}
	if f.journalSize+int64(len(line)) > f.head.Size() {
		return f.rewrite(next)
	}
	if err := f.appendLine(line); err != nil {
		return err
	}
	f.saved = f.saved.Apply(change)
	return nil
}

// isIntact reports whether both files are as they were read or written. A user may have deleted them, and a crash
// may have left part of a line.
func (f *outboxFile) isIntact() bool {
	head, err := os.Stat(f.path)
	if err != nil || f.head == nil {
		return false
	}
	if !os.SameFile(head, f.head) || !head.ModTime().Equal(f.head.ModTime()) {
		return false
	}
	journal, err := os.Stat(f.path + journalSuffix)
	if err != nil {
		return errors.Is(err, fs.ErrNotExist) && f.journalSize == 0
	}
	return journal.Size() == f.journalSize
}

func (f *outboxFile) rewrite(next inbox.Snapshot) error {
	head := outboxHead{Format: wholeFormat, Snapshot: next}
	if len(next.Queued) > 0 {
		head.Format = journalFormat
		head.Journal = rand.Text()[:16]
	}
	doc, err := encodeLine(head)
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
	*f = outboxFile{path: f.path, saved: next, head: info, journal: head.Journal}
	f.removeJournal()
	return nil
}

// removeJournal is for one whose lines do not count. If that fails, [outboxFile.isIntact] causes another attempt.
func (f *outboxFile) removeJournal() { _ = os.Remove(f.path + journalSuffix) }

func (f *outboxFile) appendLine(line []byte) error {
	path := f.path + journalSuffix
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	_, err = file.Write(line)
	if err := errors.Join(err, file.Sync(), file.Close()); err != nil {
		_ = os.Truncate(path, f.journalSize) // a full disk has no room for the rewrite that a torn line causes
		return err
	}
	if f.journalSize == 0 {
		atomicfile.SyncDirectory(filepath.Dir(path))
	}
	f.journalSize += int64(len(line))
	return nil
}

// encodeLine leaves out the escapes for HTML, which take six bytes for one.
func encodeLine(v any) ([]byte, error) {
	var line bytes.Buffer
	encoder := json.NewEncoder(&line)
	encoder.SetEscapeHTML(false)
	err := encoder.Encode(v)
	return line.Bytes(), err
}
