//go:build unix

package daemon

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"blindpost/internal/inbox"
	"blindpost/internal/inbox/inboxtest"
)

// spooler is an inbox that saves to a real outbox, and counts the bytes by looking at the files.
type spooler struct {
	t       *testing.T
	now     time.Time
	machine *inbox.Machine
	file    *outboxFile
	written int64
}

// newSpooler starts a process with two phones that get one notification at a time, or batches.
func newSpooler(t *testing.T, path string, features []string) *spooler {
	file, wasDamaged, err := openOutbox(path)
	if err != nil || wasDamaged {
		t.Fatalf("damaged: %v, %v", wasDamaged, err)
	}
	s := &spooler{t: t, now: time.Unix(1_800_000_000, 0).UTC(), file: file}
	s.machine = inbox.NewMachine(inbox.Config{Label: "desk", RunID: "run"}, s.now)
	phones := []inbox.Key{{1}, {2}}
	s.machine.SetPhones(phones)
	for _, key := range phones {
		s.machine.SetFeatures(key, features)
	}
	s.machine.Restore(s.now, file.saved)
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
	journal := sizeOf(path + journalSuffix)
	check(s.t, s.file.write(s.machine.Snapshot(s.now)))
	if after, _ := os.Stat(path); os.SameFile(before, after) {
		s.written += sizeOf(path+journalSuffix) - journal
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
			t.Errorf("%s: ten times as many write %d times the bytes", name, many/few)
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
		t.Errorf("%d are kept, and %d bytes were written", got, written)
	}
}

func TestACrashLeavesTheLastSnapshotOrTheNext(t *testing.T) {
	s := newSpooler(t, outboxIn(t), inboxtest.NoteFeatures)
	files := func() (head, journal []byte) {
		head, _ = os.ReadFile(s.file.path)
		journal, _ = os.ReadFile(s.file.path + journalSuffix)
		return head, journal
	}
	// restartsWith also queues one more, which must not be joined to a torn line.
	restartsWith := func(head, journal []byte, want int) {
		t.Helper()
		path := outboxIn(t)
		check(t, os.WriteFile(path, head, 0o600))
		check(t, os.WriteFile(path+journalSuffix, journal, 0o600))
		newSpooler(t, path, inboxtest.NoteFeatures).queue("later", "text")
		if got := len(newSpooler(t, path, nil).file.saved.Queued); got != want+1 {
			t.Errorf("%d are kept, want %d", got, want+1)
		}
	}
	s.queue("first", "text")
	appends, rewrites := 0, 0
	for before := 1; before < 8; before++ {
		oldHead, oldJournal := files()
		s.queue(fmt.Sprint(before), "text")
		head, journal := files()
		if !bytes.Equal(head, oldHead) {
			rewrites++
			restartsWith(head, oldJournal, before+1)
			continue
		}
		appends++
		restartsWith(head, journal[:len(journal)-1], before)
		restartsWith(head, journal[:len(oldJournal)+1], before)
		zeroed := bytes.Clone(journal)
		clear(zeroed[len(oldJournal) : len(journal)-5])
		restartsWith(head, zeroed, before)
	}
	if appends < 2 || rewrites < 2 {
		t.Errorf("there were only %d appends and %d rewrites", appends, rewrites)
	}
}

// withBacklog returns a process whose outbox has texts in both files.
func withBacklog(t *testing.T) *spooler {
	s := newSpooler(t, outboxIn(t), inboxtest.NoteFeatures)
	s.queue("long", "private"+strings.Repeat(".", 5000))
	s.queue("short", "private")
	s.queue("last", "private")
	if got := filesWith(t, s.file.path, "private"); len(got) != 2 {
		t.Fatalf("the texts are in %v", got)
	}
	return s
}

func TestDeletingTheOutboxDiscardsItsTexts(t *testing.T) {
	path := withBacklog(t).file.path
	check(t, os.Remove(path))
	if s, left := newSpooler(t, path, nil), filesWith(t, path, "private"); s.file.saved.HasWork() || left != nil {
		t.Errorf("the outbox is %+v, and texts are left in %v", s.file.saved, left)
	}
}

func TestQueuedMeansOnTheDiskAlsoAfterADeletion(t *testing.T) {
	for _, suffix := range []string{"", journalSuffix} {
		s := withBacklog(t)
		check(t, os.Remove(s.file.path+suffix))
		s.queue("later", "text")
		if got := len(newSpooler(t, s.file.path, nil).file.saved.Queued); got != 4 {
			t.Errorf("without the file with the suffix %q, %d are kept", suffix, got)
		}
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
	check(t, os.WriteFile(path, []byte(jsonOf(t, outboxHead{Format: 1, Snapshot: old.machine.Snapshot(old.now)})), 0o600))
	if size := sizeOf(path); size < 24_000_000 {
		t.Fatalf("the file has only %d bytes", size)
	}
	s := newSpooler(t, path, inboxtest.NoteFeatures)
	s.queue("new", "text")
	_, err := old.machine.Notify(old.now, time.Time{}, inbox.Notification{Body: "text"}, inbox.Options{Queue: true, ID: "new"})
	check(t, err)
	migrated := newSpooler(t, path, nil).file
	if _, differs := migrated.saved.ChangeTo(old.machine.Snapshot(old.now)); differs || migrated.journal == "" {
		t.Errorf("the migrated outbox has %d notifications, and the journal %q", len(migrated.saved.Queued), migrated.journal)
	}
}

func TestADamagedOutboxIsSetAside(t *testing.T) {
	for name, damage := range map[string]func(path string) error{
		"a short file":   func(path string) error { return os.Truncate(path, 4000) },
		"a huge file":    func(path string) error { return os.Truncate(path, 400<<20) },
		"a huge journal": func(path string) error { return os.Truncate(path+journalSuffix, 400<<20) },
		"a wrong line": func(path string) error {
			journal, _ := os.ReadFile(path + journalSuffix)
			return os.WriteFile(path+journalSuffix, journal[1:], 0o600)
		},
	} {
		path := withBacklog(t).file.path
		check(t, damage(path))
		sizes := [2]int64{sizeOf(path), sizeOf(path + journalSuffix)}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		file, wasDamaged, err := openOutbox(path)
		runtime.ReadMemStats(&after)
		if err != nil || !wasDamaged || file.saved.HasWork() || after.TotalAlloc-before.TotalAlloc > 10<<20 {
			t.Errorf("%s: damaged: %v, after allocating %d bytes: %v", name, wasDamaged, after.TotalAlloc-before.TotalAlloc, err)
		}
		kept := [2]int64{sizeOf(path + damagedSuffix), sizeOf(path + journalSuffix + damagedSuffix)}
		if fault := damageFault(path); kept != sizes || !strings.Contains(fault, "outbox.damaged and ") {
			t.Errorf("%s: of %v bytes %v are kept, and status says %q", name, sizes, kept, fault)
		}
	}
}

func TestAnOutboxOfALaterVersionStays(t *testing.T) {
	const later = `{"format":3,"queued":"in another form"}`
	for _, size := range []int64{int64(len(later)), 400 << 20} {
		path := withBacklog(t).file.path
		check(t, os.WriteFile(path, []byte(later), 0o600))
		check(t, os.Truncate(path, size))
		_, wasDamaged, err := openOutbox(path)
		if wasDamaged || err == nil || sizeOf(path) != size || isMissing(path+journalSuffix) {
			t.Errorf("with %d bytes: damaged: %v, %v", size, wasDamaged, err)
		}
	}
}
