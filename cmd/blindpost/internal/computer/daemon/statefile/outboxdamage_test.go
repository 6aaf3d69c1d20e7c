//go:build unix

package statefile

import (
	"bytes"
	"os"
	"runtime"
	"strings"
	"testing"

	"blindpost/internal/app/inbox/inboxtest"
)

// The test flips one bit in each byte of the header and the records, for a full and for an emptied outbox. The damage
// must be detected, and only a notification on the damaged line may be lost. The series, which identifies the numbering
// of the notifications, must never be empty.
func TestAWrongBitCostsOnlyItsOwnNotification(t *testing.T) {
	s := newSpooler(t, outboxIn(t), inboxtest.NoteFeatures)
	for _, id := range []string{"a", "b", "c", "d"} {
		s.queue(id, `{"crc":"`+id)
	}
	full := contentOf(t, s.file.path)
	all := jsonOf(t, s.file.Saved.Queued)
	s.drain()
	path := outboxIn(t)
	for count, doc := range map[int][]byte{4: full, 0: contentOf(t, s.file.path)} {
		header, _ := decodeHeader(doc)
		offset := 0
		for line := range bytes.Lines(doc[:header.synced]) {
			want := count - bytes.Count(line, []byte(`"notification"`))
			for range line {
				damaged := bytes.Clone(doc)
				damaged[offset] ^= 1 << (offset % 8)
				file := readBack(t, path, damaged)
				if !file.isDamaged || len(file.Saved.Queued) != want || file.Saved.Series == "" {
					t.Fatalf("at %d, damaged is %v, and the outbox is %+v, want the damage detected, a series, and the notifications of all other lines", offset, file.isDamaged, file.Saved)
				}
				for _, n := range file.Saved.Queued {
					if !strings.Contains(all, jsonOf(t, n)) {
						t.Fatalf("at %d, a notification has become %+v, want it unchanged or dropped", offset, n)
					}
				}
				offset++
			}
		}
	}
}

func TestADamagedOutboxKeepsWhatIsIntact(t *testing.T) {
	current := func(t *testing.T) string { return withBacklog(t).file.path }
	replace := func(from, to string) func(string) error {
		return func(path string) error {
			return os.WriteFile(path, bytes.ReplaceAll(contentOf(t, path), []byte(from), []byte(to)), 0o600)
		}
	}
	cutAtLast := func(text string) func(string) error {
		return func(path string) error {
			return os.Truncate(path, int64(bytes.LastIndex(contentOf(t, path), []byte(text))))
		}
	}
	inflate := func(path string) error { return os.Truncate(path, 400<<20) }
	for name, tt := range map[string]struct {
		outbox func(*testing.T) string
		suffix string
		damage func(path string) error
		want   int
	}{
		"an empty file":        {current, "", cutAtLast(`{"format"`), 0},
		"a missing last line":  {current, "", cutAtLast(recordStart), 2},
		"a lost series":        {current, "", replace("series", "serial"), 3},
		"CR LF":                {current, "", replace("\n", "\r\n"), 3},
		"a huge file":          {current, "", inflate, 3},
		"a short older file":   {withOlderBacklog, "", cutAtLast("private"), 3},
		"a wrong journal line": {withOlderBacklog, journalSuffix, replace(`"c"`, `"c`), 3},
		"a huge journal":       {withOlderBacklog, journalSuffix, inflate, 4},
	} {
		path := tt.outbox(t)
		damaged := path + tt.suffix
		check(t, tt.damage(damaged))
		size := sizeOf(damaged)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, wasDamaged, err := OpenOutbox(path)
		runtime.ReadMemStats(&after)
		if err != nil || !wasDamaged || after.TotalAlloc-before.TotalAlloc > 10<<20 {
			t.Errorf("%s: damaged: %v, after allocating %d bytes: %v, want the damage reported without an error, within 10 MiB", name, wasDamaged, after.TotalAlloc-before.TotalAlloc, err)
		}
		if fault := DamageFault(path); sizeOf(damaged+damagedSuffix) != size || !strings.Contains(fault, damaged+damagedSuffix) {
			t.Errorf("%s: the file is not kept whole, or status says %q", name, fault)
		}
		s := newSpooler(t, path, nil)
		if got := s.machine.Outbox(s.now).Waiting; got != tt.want {
			t.Errorf("%s: %d wait, want %d", name, got, tt.want)
		}
	}
}

func TestEachDamagedFileIsKeptOnce(t *testing.T) {
	path := outboxIn(t)
	for _, text := range []string{"private 1", "private 2"} {
		check(t, os.WriteFile(path, []byte(text), 0o600))
		check(t, backUpDamaged(path)) // by a process that is then killed
		_, _, err := OpenOutbox(path)
		check(t, err)
	}
	if kept := filesWith(t, path, "private"); len(kept) != 2 {
		t.Errorf("the texts are in %v, want two files", kept)
	}
}
