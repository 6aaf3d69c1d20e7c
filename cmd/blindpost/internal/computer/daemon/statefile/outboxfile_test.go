//go:build unix

package statefile

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"blindpost/internal/app/inbox"
	"blindpost/internal/app/inbox/inboxtest"
)

// spooler is an inbox that saves to a real outbox, and counts the bytes by looking at the files.
type spooler struct {
	t       *testing.T
	now     time.Time
	machine *inbox.Machine
	file    *OutboxFile
	written int64
}

// newSpooler starts a process with two phones that get one notification at a time, or batches.
func newSpooler(t *testing.T, path string, features []string) *spooler {
	file, wasDamaged, err := OpenOutbox(path)
	if err != nil || wasDamaged {
		t.Fatalf("openOutbox = damaged %v, %v, want false, nil", wasDamaged, err)
	}
	s := &spooler{t: t, now: time.Unix(1_800_000_000, 0).UTC(), file: file}
	s.machine = inbox.NewMachine(inbox.Config{Label: "desk", RunID: "run"}, s.now)
	phones := []inbox.Key{{1}, {2}}
	s.machine.SetPhones(phones)
	for _, key := range phones {
		s.machine.SetFeatures(key, features)
	}
	s.machine.Restore(s.now, file.Saved)
	return s
}

func outboxIn(t *testing.T) string { return filepath.Join(t.TempDir(), "ask.json.outbox") }

func sizeOf(path string) int64 {
	if info, err := os.Stat(path); err == nil {
		return info.Size()
	}
	return 0
}

func (s *spooler) step() []*inbox.Message {
	out := s.machine.Step(s.now)
	if !out.Save {
		return out.Send
	}
	path := s.file.path
	before, _ := os.Stat(path)
	check(s.t, s.file.Write(s.machine.Snapshot(s.now)))
	if after, _ := os.Stat(path); os.SameFile(before, after) {
		s.written += after.Size() - before.Size()
	} else {
		s.written += after.Size()
	}
	return out.Send
}

func (s *spooler) queue(id, body string) {
	_, err := s.machine.Notify(s.now, time.Time{}, inbox.Notification{Body: body}, inbox.Options{Queue: true, ID: id})
	check(s.t, err)
	s.step()
}

// drain has the relay take all for the first phone before any for the second.
func (s *spooler) drain() {
	s.machine.Connected(s.now, inbox.Link{MessageLimit: 1 << 20})
	var pending [3][]*inbox.Message
	for s.machine.Outbox(s.now).Waiting > 0 {
		s.now = s.now.Add(5 * time.Second)
		for _, msg := range s.step() {
			pending[msg.To[0]] = append(pending[msg.To[0]], msg)
		}
		for phone, messages := range pending {
			if len(messages) > 0 {
				s.machine.Stored(s.now, messages[0], inbox.Result{})
				pending[phone] = messages[1:]
				break
			}
		}
	}
}

func jsonOf(t *testing.T, v any) string {
	doc, err := json.Marshal(v)
	check(t, err)
	return string(doc)
}

// filesWith names the files beside an outbox that hold a text.
func filesWith(t *testing.T, path, text string) (names []string) {
	check(t, filepath.WalkDir(filepath.Dir(path), func(name string, _ fs.DirEntry, err error) error {
		if doc, _ := os.ReadFile(name); bytes.Contains(doc, []byte(text)) {
			names = append(names, filepath.Base(name))
		}
		return err
	}))
	return names
}

// The bytes written must grow in proportion to the number of notifications, and no text may stay on disk after all are
// sent.
func TestTheOutboxWritesWhatItStores(t *testing.T) {
	for name, tt := range map[string]struct {
		count, size int
		features    []string
	}{
		"long ones in batches":  {25, 3800, inboxtest.NoteFeatures},
		"short ones one by one": {10, 10, nil},
	} {
		written := func(count int) int64 {
			s := newSpooler(t, outboxIn(t), tt.features)
			for i := range count {
				s.queue(fmt.Sprint(i), "private"+strings.Repeat(".", tt.size))
			}
			s.drain()
			if left := filesWith(t, s.file.path, "private"); left != nil {
				t.Errorf("%s: texts are left in %v", name, left)
			}
			return s.written
		}
		few, many := written(tt.count), written(10*tt.count)
		t.Logf("%s: %d bytes for %d, and %d for %d", name, few, tt.count, many, 10*tt.count)
		if many > 20*few {
			t.Errorf("%s: ten times as many write %d times the bytes, want at most 20 times", name, many/few)
		}
	}
}

// A service manager ends the process with each command that has started it.
func TestARestartDoesNotRewriteTheBacklog(t *testing.T) {
	path := outboxIn(t)
	const count, size = 40, 3800
	var written int64
	for i := range count {
		s := newSpooler(t, path, inboxtest.NoteFeatures)
		s.queue(fmt.Sprint(i), strings.Repeat(".", size))
		written += s.written
	}
	if got := newSpooler(t, path, nil).machine.Outbox(time.Time{}).Waiting; got != count || written > 4*count*size {
		t.Errorf("%d are kept, and %d bytes were written, want %d kept and at most %d written", got, written, count, 4*count*size)
	}
}

func contentOf(t *testing.T, path string) []byte {
	doc, err := os.ReadFile(path)
	check(t, err)
	return doc
}

// readBack reads a file without opening it as an outbox, which would sync it.
func readBack(t *testing.T, path string, doc []byte) *OutboxFile {
	_ = os.Remove(path) // ext4 syncs a file that is overwritten
	check(t, os.WriteFile(path, doc, 0o600))
	file := &OutboxFile{path: path}
	check(t, file.read())
	return file
}

// A crash can interrupt an append at any byte. The file must then read as undamaged, with either the three earlier
// notifications or all four.
func TestACrashLeavesTheLastSnapshotOrTheNext(t *testing.T) {
	s := withBacklog(t)
	old := contentOf(t, s.file.path)
	start := int(s.file.recordsEnd)
	s.queue("next", "text")
	end := int(s.file.recordsEnd)
	appended := contentOf(t, s.file.path)[start:]
	if !bytes.HasPrefix(appended, []byte(recordStart)) || s.file.snapshotEnd >= int64(start) {
		t.Fatal("the file was written anew, want the change appended")
	}
	path := outboxIn(t)
	for n := range len(appended) + 1 {
		want := 3
		if start+n >= end {
			want = 4
		}
		short := slices.Concat(old[:start], appended[:n], old[min(start+n, len(old)):])
		if file := readBack(t, path, short); file.isDamaged || len(file.Saved.Queued) != want {
			t.Fatalf("after %d bytes, %d are kept, and damaged is %v, want no damage, and 3 kept until the append is complete, then 4", n, len(file.Saved.Queued), file.isDamaged)
		}
	}
	for name, tt := range map[string]struct {
		tail []byte
		want int
	}{
		"half of the change":    {appended[:len(appended)-20], 3},
		"only its last block":   {append(make([]byte, 20), appended[20:]...), 3},
		"all, but never synced": {appended, 4},
	} {
		check(t, os.WriteFile(path, slices.Concat(old[:start], tt.tail), 0o600))
		restarted := newSpooler(t, path, inboxtest.NoteFeatures)
		doc := contentOf(t, path)
		if header, _ := decodeHeader(doc); header.synced != restarted.file.recordsEnd || !json.Valid(doc) {
			t.Errorf("%s: opening has not repaired and synced the file", name)
		}
		restarted.queue("later", "text")
		if got := len(newSpooler(t, path, nil).file.Saved.Queued); got != tt.want+1 {
			t.Errorf("%s: %d are kept, want %d", name, got, tt.want+1)
		}
	}
}

// withBacklog returns a process whose outbox has one text in its snapshot, and two in later changes.
func withBacklog(t *testing.T) *spooler {
	s := newSpooler(t, outboxIn(t), inboxtest.NoteFeatures)
	s.queue("long", "private"+strings.Repeat(".", 1500))
	s.queue("short", "private")
	s.queue("last", "private")
	return s
}

// withOlderBacklog returns an outbox of v0.5.0 with two notifications in each of its files.
func withOlderBacklog(t *testing.T) string {
	note := func(id string) string {
		return `{"notification":{"body":"private"},"id":"` + id + `","created":"2027-01-15T08:00:00Z"}`
	}
	const members = `"journal":"J","series":"S","queued":[`
	head := `{"format":2,` + members + note("a") + "," + note("b") + "]}\n"
	journal := "{" + members + note("c") + "]}\n{" + members + note("d") + "]}\n"
	path := outboxIn(t)
	check(t, os.WriteFile(path, []byte(head), 0o600))
	check(t, os.WriteFile(path+journalSuffix, []byte(journal+`{"journal":"J","torn`), 0o600))
	return path
}

func TestTheOutboxNeedsNoSecondFile(t *testing.T) {
	path := withOlderBacklog(t)
	journal := contentOf(t, path+journalSuffix)
	newSpooler(t, path, nil) // ends before it has written anything
	s := newSpooler(t, path, inboxtest.NoteFeatures)
	for i := range 13 {
		s.queue(fmt.Sprint(i), "private")
	}
	if restored := readBack(t, outboxIn(t), contentOf(t, path)); len(restored.Saved.Queued) != 17 {
		t.Errorf("the file has %d notifications, want 17", len(restored.Saved.Queued))
	}
	check(t, os.WriteFile(path+journalSuffix, journal, 0o600)) // as a kill before its removal leaves it
	if s := newSpooler(t, path, nil); len(s.file.Saved.Queued) != 17 || !isMissing(path+journalSuffix) {
		t.Errorf("%d notifications are kept in %v, want 17 and no journal", len(s.file.Saved.Queued), filesWith(t, path, "private"))
	}
}

func TestDeletingTheOutboxDiscardsItsTexts(t *testing.T) {
	for _, path := range []string{withBacklog(t).file.path, withOlderBacklog(t)} {
		check(t, os.Remove(path))
		if s, left := newSpooler(t, path, nil), filesWith(t, path, "private"); s.file.Saved.HasWork() || left != nil {
			t.Errorf("the outbox is %+v, and texts are left in %v", s.file.Saved, left)
		}
	}
}

func TestQueuedMeansOnTheDiskAlsoAfterADeletion(t *testing.T) {
	s := withBacklog(t)
	check(t, os.Remove(s.file.path))
	s.queue("later", "text")
	if got := len(newSpooler(t, s.file.path, nil).file.Saved.Queued); got != 4 {
		t.Errorf("%d notifications are kept, want 4", got)
	}
}

func TestAFullOutboxOfFormat1OpensWhole(t *testing.T) {
	old := newSpooler(t, outboxIn(t), inboxtest.NoteFeatures)
	for {
		_, err := old.machine.Notify(old.now, time.Time{}, inbox.Notification{Body: strings.Repeat("<", 60_000)}, inbox.Options{Queue: true})
		if err != nil {
			break
		}
	}
	path := old.file.path
	check(t, os.WriteFile(path, []byte(jsonOf(t, olderOutbox{Format: 1, Snapshot: old.machine.Snapshot(old.now)})), 0o600))
	if size := sizeOf(path); size < 24_000_000 {
		t.Fatalf("the file has only %d bytes, want at least 24 MB", size)
	}
	s := newSpooler(t, path, inboxtest.NoteFeatures)
	s.queue("new", "text")
	_, err := old.machine.Notify(old.now, time.Time{}, inbox.Notification{Body: "text"}, inbox.Options{Queue: true, ID: "new"})
	check(t, err)
	migrated := newSpooler(t, path, nil).file
	header, _ := decodeHeader(contentOf(t, path))
	if _, differs := migrated.Saved.ChangeTo(old.machine.Snapshot(old.now)); differs || header.format != recordFormat {
		t.Errorf("the migrated outbox has %d notifications, and the format %d, want all notifications in the current format", len(migrated.Saved.Queued), header.format)
	}
}

// v0.17.0 has written this file after it had sent one notification to two phones.
const emptiedOutbox = `{"format":1,"synced":       296,"header_crc":"51a7a4ce","records":[
{"crc":"6e9f8e72","record":{"change":{"series":"run","phones":{"0100000000000000000000000000000000000000000000000000000000000000":{"number":1},"0200000000000000000000000000000000000000000000000000000000000000":{"number":1}}}}},
null],"series":"run","phones":{"0100000000000000000000000000000000000000000000000000000000000000":{"number":1},"0200000000000000000000000000000000000000000000000000000000000000":{"number":1}}}
`

func TestAnEmptiedOutboxOfFormat1KeepsItsNumbers(t *testing.T) {
	path := outboxIn(t)
	check(t, os.WriteFile(path, []byte(emptiedOutbox), 0o600))
	newSpooler(t, path, inboxtest.NoteFeatures).queue("new", "text")
	saved := newSpooler(t, path, nil).file.Saved
	if numbers := jsonOf(t, saved.Phones); len(saved.Queued) != 1 || strings.Count(numbers, `"number":1`) != 2 {
		t.Errorf("the outbox has %d notifications and the phones %s, want 1 notification, and the number 1 for both", len(saved.Queued), numbers)
	}
}

func TestAnOutboxOfALaterVersionStays(t *testing.T) {
	const later = `{"format":4,"queued":"in another form"}`
	for _, size := range []int64{int64(len(later)), 400 << 20} {
		path := withBacklog(t).file.path
		check(t, os.WriteFile(path, []byte(later), 0o600))
		check(t, os.Truncate(path, size))
		_, wasDamaged, err := OpenOutbox(path)
		if wasDamaged || err == nil || sizeOf(path) != size {
			t.Errorf("openOutbox of %d bytes = damaged %v, %v, want an error and the file untouched", size, wasDamaged, err)
		}
	}
}
