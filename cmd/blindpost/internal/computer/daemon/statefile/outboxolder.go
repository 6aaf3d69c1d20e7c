package statefile

import (
	"bytes"
	"encoding/json"
	"errors"
	"io/fs"

	"blindpost/internal/app/inbox"
)

// The outbox of v0.4.0 and v0.5.0 is a snapshot without checksums. v0.5.0 keeps a journal beside it, with one line for
// each later change. These files are only read, and the first write replaces them.

const journalSuffix = ".journal"

// olderOutbox is the JSON of STATE.outbox.
type olderOutbox struct {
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

func (f *OutboxFile) readOlder(doc []byte) error {
	var head olderOutbox
	err := json.Unmarshal(doc, &head) // its error is not passed on, because it may quote a text
	if head.Format > recordFormat {
		return f.laterVersionError()
	}
	isHeadDamaged := err != nil || head.Format < wholeFormat || head.Format > journalFormat
	f.Saved = head.Snapshot
	if isHeadDamaged {
		f.isDamaged = true
		f.Saved = findOlderNotes(doc)
	}
	if head.Journal == "" && !isHeadDamaged {
		return nil
	}
	return f.readJournal(head.Journal)
}

// findOlderNotes returns the notifications of a damaged snapshot that are still well-formed.
func findOlderNotes(doc []byte) inbox.Snapshot {
	var found inbox.Change
	for {
		start := bytes.Index(doc, []byte(`{"notification":`))
		if start < 0 {
			return found.Snapshot
		}
		var entry inbox.Entry
		decoder := json.NewDecoder(bytes.NewReader(doc[start:]))
		decoder.DisallowUnknownFields() // a notification that has lost its "chosen" must not go to all phones
		if decoder.Decode(&entry.Queued) == nil {
			found.Add(entry)
		}
		doc = doc[start+1:]
	}
}

// readJournal applies the lines with a name, or all lines if the name is lost.
func (f *OutboxFile) readJournal(name string) error {
	doc, info, err := readStart(f.path + journalSuffix)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	f.needsJournal = true
	f.isDamaged = f.isDamaged || info.Size() > maxOutboxFile
	rest := len(doc)
	for text := range bytes.Lines(doc) {
		rest -= len(text)
		// A crash leaves the last line short, or with blocks of zeros. Nobody was told that it is saved.
		isTorn := !bytes.HasSuffix(text, []byte("\n")) || bytes.IndexByte(text, 0) >= 0
		if rest == 0 && isTorn {
			break
		}
		var line journalLine
		if json.Unmarshal(text, &line) != nil {
			f.isDamaged = true
		} else if name == "" || line.Journal == name {
			f.Saved = f.Saved.Apply(line.Change)
		}
	}
	return nil
}
