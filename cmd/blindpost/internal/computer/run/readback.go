package run

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"slices"
	"time"
	"unicode/utf8"
)

// When a job's output is redirected to a file, the job writes to it directly, and run never sees that output. To put
// the last lines into the report, run notes the file's position before the job starts, and reads the new part back
// afterwards.

const (
	// readBackBytes is how much of a file's end is read. It is far more than a report holds, because colours and
	// progress bars can be most of it.
	readBackBytes = 1 << 20
	// precedingBytes is how much of a file's old content is compared to detect a truncation.
	precedingBytes = 1024
	// lastOutputWait is how long a process that the job has left behind may still add to the report. The tee of
	// a script that logs writes the last lines after the script has ended, and then ends too.
	lastOutputWait = time.Second
	// quietTime is how long a file must keep its size to count as complete.
	quietTime = 50 * time.Millisecond
)

// directFile is a file or a device to which the job writes through its own descriptor.
type directFile struct {
	// name is what messages call the stream.
	name   string
	file   *os.File
	record io.Writer

	// before describes the file at the job's start.
	before fs.FileInfo
	// start is the offset of the job's first write.
	start int64
	// preceding has the bytes just before start. If they change, the file was truncated and has grown again.
	preceding []byte
	// unreadable is the error of markStart.
	unreadable error
}

// markStart records where the job's output will begin.
func (d *directFile) markStart() error {
	reader, err := d.openReader()
	if err != nil {
		return err
	}
	defer reader.Close()
	d.before, err = reader.Stat()
	if err != nil {
		return err
	}
	d.start = d.writeOffset(d.before.Size())
	d.preceding, err = readRange(reader, d.start-precedingBytes, d.start)
	return err
}

// openReader opens the file again, because the job's descriptor is usually write-only, and its offset must not move.
func (d *directFile) openReader() (*os.File, error) {
	if !isRegular(d.file) {
		return nil, errors.New("it is not a regular file")
	}
	path, err := pathOf(d.file)
	if err != nil {
		return nil, err
	}
	reader, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	if !os.SameFile(stat(reader), stat(d.file)) {
		reader.Close()
		return nil, errors.New("the file was replaced")
	}
	return reader, nil
}

// writeOffset returns where the job's next write would go, but at most the file's size. It is less than the size if
// the job overwrites old content, as under systemd's StandardOutput=file:.
func (d *directFile) writeOffset(size int64) int64 {
	if appends(d.file) {
		return size
	}
	offset, err := d.file.Seek(0, io.SeekCurrent)
	if err != nil {
		return size
	}
	return min(offset, size)
}

// readBack records the end of what was written since markStart.
func (d *directFile) readBack() error {
	if d.unreadable != nil {
		return d.unreadable
	}
	reader, err := d.openReader()
	if err != nil {
		return err
	}
	defer reader.Close()
	after, err := statWhenQuiet(reader)
	if err != nil {
		return err
	}
	start, end := d.writtenRange(reader, after)
	data, err := readEnd(reader, start, end)
	if err != nil {
		return err
	}
	_, err = d.record.Write(withoutHole(data))
	return err
}

// writtenRange returns the part of the file that was written while the job ran.
func (d *directFile) writtenRange(reader *os.File, after fs.FileInfo) (start, end int64) {
	size := after.Size()
	preceding, err := readRange(reader, d.start-precedingBytes, d.start)
	wasOverwritten := err == nil && !bytes.Equal(preceding, d.preceding)
	if size < d.before.Size() || wasOverwritten {
		return 0, size
	}
	if size > d.before.Size() {
		return d.start, size
	}
	end = d.writeOffset(size)
	if end == d.start && !after.ModTime().Equal(d.before.ModTime()) {
		return 0, size // the job has truncated the file, and written the same as in its last run
	}
	return d.start, end
}

// statWhenQuiet waits until a file has stopped growing, for lastOutputWait at most.
func statWhenQuiet(file *os.File) (fs.FileInfo, error) {
	deadline := time.Now().Add(lastOutputWait)
	lastSize := int64(-1)
	for {
		info, err := file.Stat()
		if err != nil || info.Size() == lastSize || time.Now().After(deadline) {
			return info, err
		}
		lastSize = info.Size()
		time.Sleep(quietTime)
	}
}

// readEnd returns about the last readBackBytes of a range, beginning with a whole character.
func readEnd(file *os.File, start, end int64) ([]byte, error) {
	skipped := max(0, end-start-readBackBytes) &^ 1 // whole units of UTF-16
	data, err := readRange(file, start+skipped, end)
	if err != nil || skipped == 0 {
		return data, err
	}
	mark, err := readRange(file, start, start+2)
	if err != nil {
		return nil, err
	}
	if string(mark) == "\xff\xfe" || string(mark) == "\xfe\xff" {
		return append(mark, data...), nil // UTF-16 is recognised by its byte order mark
	}
	if slices.Contains(data, 0) {
		return data, nil // it may be UTF-16 without that mark, whose units must stay aligned
	}
	// In GBK and Shift JIS, only a line break shows where a character begins.
	if _, lines, _ := bytes.Cut(data, []byte("\n")); len(lines) > len(data)/2 {
		return lines, nil
	}
	for len(data) > 0 && !utf8.RuneStart(data[0]) {
		data = data[1:]
	}
	return data, nil
}

// readRange returns the part of a range that exists.
func readRange(file *os.File, start, end int64) ([]byte, error) {
	start = max(start, 0)
	return io.ReadAll(io.NewSectionReader(file, start, max(end-start, 0)))
}

// withoutHole removes a single run of NUL bytes from a text. Such a run appears when a log is truncated and the job
// goes on writing at its old offset, and would make the log look like binary data.
func withoutHole(data []byte) []byte {
	before, rest, _ := bytes.Cut(data, []byte{0})
	after := bytes.TrimLeft(rest, "\x00")
	if len(after) == 0 || slices.Contains(after, 0) || !utf8.Valid(after) {
		return data
	}
	return slices.Concat(before, after)
}
