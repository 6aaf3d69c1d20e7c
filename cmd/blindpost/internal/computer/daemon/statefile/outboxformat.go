package statefile

import (
	"bytes"
	"encoding/json"
	"fmt"
	"hash/crc32"

	"blindpost/internal/app/inbox"
	"blindpost/internal/util/rawjson"
)

// The outbox is one file: a header line, one line for each record, and a trailer.
//
//	{"format":3,"synced":       412,"header_crc":"…","records":[
//	{"crc":"…","record":{"change":{…},"more":true}},
//	{"crc":"…","record":{"entry":{…}}},
//	null]}
//
// Each notification has its own record and checksum, so damage costs only those that it touches. The whole is valid
// JSON, because that is how v0.4.0 and v0.5.0 recognise a later format and leave the file alone.

// The formats of the file. A new one is needed when a release could not read it without losing something.
const (
	// wholeFormat has the snapshot as plain members. Releases up to v0.17.0 also give this number to a file of records in
	// which nothing waits, and repeat the snapshot in its trailer.
	wholeFormat = 1
	// journalFormat is that of v0.5.0, which kept its changes in a second file.
	journalFormat = 2
	recordFormat  = 3
)

const (
	// Neither headerChecksum nor recordStart can occur inside a text, because JSON escapes its quotes.
	headerChecksum = `,"header_crc":`
	recordStart    = `{"crc":"`
	recordEnd      = "},\n"
	outboxTrailer  = "null]}\n"
)

// outboxRecord is one line of the file. A change is written as one record with Change, followed by one record with
// Entry for each of its notifications and reminders.
type outboxRecord struct {
	Change *inbox.Change `json:"change,omitempty"`
	Entry  *inbox.Entry  `json:"entry,omitempty"`
	// More says that the next record belongs to the same change.
	More bool `json:"more,omitempty"`
}

// outboxHeader is the first line, whose length is fixed.
type outboxHeader struct {
	format int
	// synced is the offset up to which the records are known to be durable. A bad record before it is damage. One
	// after it is from a write that a crash has interrupted, and nobody was told that it is saved.
	synced int64
}

func (h outboxHeader) encode() []byte {
	line := fmt.Appendf(nil, `{"format":%d,"synced":%10d`, h.format, h.synced)
	return fmt.Appendf(line, headerChecksum+`"%08x","records":[`+"\n", crc32.ChecksumIEEE(line))
}

// decodeHeader returns as much of a header as it can read, and whether all of it is right.
func decodeHeader(doc []byte) (h outboxHeader, isValid bool) {
	_, _ = fmt.Fscanf(bytes.NewReader(doc), `{"format":%d,"synced":%d`, &h.format, &h.synced)
	return h, bytes.HasPrefix(doc, h.encode())
}

// hasLaterFormat tells the file of a later version from one of ours in which the digit of the format is damaged.
func hasLaterFormat(doc []byte) bool {
	h, _ := decodeHeader(doc)
	if h.format <= recordFormat {
		return false
	}
	const afterDigit = len(`{"format":3`)
	for _, h.format = range []int{wholeFormat, recordFormat} {
		if bytes.HasPrefix(doc[afterDigit:], h.encode()[afterDigit:]) {
			return false
		}
	}
	return true
}

// encodeOutbox returns a whole file, and its header.
func encodeOutbox(s inbox.Snapshot) ([]byte, outboxHeader, error) {
	h := outboxHeader{format: recordFormat}
	records, err := encodeRecords(inbox.Change{Snapshot: s})
	if err != nil {
		return nil, h, err
	}
	h.synced = int64(len(h.encode()) + len(records))
	return bytes.Join([][]byte{h.encode(), records, []byte(outboxTrailer)}, nil), h, nil
}

func encodeRecords(change inbox.Change) (lines []byte, _ error) {
	rest, entries := change.Split()
	records := []outboxRecord{{Change: &rest}}
	for _, entry := range entries {
		records = append(records, outboxRecord{Entry: &entry})
	}
	for i, record := range records {
		record.More = i < len(records)-1
		doc, err := rawjson.Marshal(record)
		if err != nil {
			return nil, err
		}
		lines = fmt.Appendf(lines, "%s%s%s", recordPrefix(doc), doc, recordEnd)
	}
	return lines, nil
}

func recordPrefix(doc []byte) []byte {
	return fmt.Appendf(nil, recordStart+`%08x","record":`, crc32.ChecksumIEEE(doc))
}

// decodeRecord reads the record with which a text begins. Its length is 0 if there is no intact one.
func decodeRecord(text []byte) (record outboxRecord, length int) {
	line, _, isEnded := bytes.Cut(text, []byte(recordEnd))
	start := len(recordPrefix(nil))
	if !isEnded || len(line) < start {
		return outboxRecord{}, 0
	}
	doc := line[start:]
	if !bytes.HasPrefix(line, recordPrefix(doc)) || json.Unmarshal(doc, &record) != nil {
		return outboxRecord{}, 0
	}
	return record, len(line) + len(recordEnd)
}

// decodeChanges returns the records of the complete changes that follow a header without a gap, and where each ends.
func decodeChanges(doc []byte, h outboxHeader) (records []outboxRecord, ends []int64) {
	complete := 0
	for offset := len(h.encode()); ; {
		record, length := decodeRecord(doc[offset:])
		if length == 0 {
			return records[:complete], ends
		}
		records = append(records, record)
		offset += length
		if !record.More {
			complete = len(records)
			ends = append(ends, int64(offset))
		}
	}
}

// findRecords returns the intact records of a damaged file, wherever they are.
func findRecords(doc []byte) (records []outboxRecord) {
	for {
		start := bytes.Index(doc, []byte(recordStart))
		if start < 0 {
			return records
		}
		doc = doc[start:]
		line := doc[:bytes.IndexByte(doc, '\n')+1]
		line = bytes.Replace(line, []byte("\r\n"), []byte("\n"), 1) // the file may have been copied as text
		if record, length := decodeRecord(line); length > 0 {
			records = append(records, record)
		}
		doc = doc[len(recordStart):]
	}
}

// replay returns the snapshot to which records lead. An entry whose change is lost joins the change before it.
func replay(records []outboxRecord) (s inbox.Snapshot) {
	var change inbox.Change
	for _, record := range records {
		if record.Change != nil {
			s = s.Apply(change)
			change = *record.Change
		}
		if record.Entry != nil {
			change.Add(*record.Entry)
		}
	}
	return s.Apply(change)
}
