package run

import (
	"bytes"
	"io/fs"
	"os"
	"slices"
	"time"
)

// Lines that reach a log after the job's end may be its last ones, delayed by a filter, or those of another writer.

const (
	// lastOutputWait is how long a process that the job has left behind may still add to the report. The tee of
	// a script that logs writes the last lines after the script has ended, and then ends too.
	lastOutputWait = time.Second
	// quietTime is how long a file must keep its size to count as complete. A filter such as ts may still be
	// starting when a short job ends.
	quietTime = 400 * time.Millisecond
	// sizePollInterval is how often the size is read during that wait.
	sizePollInterval = 25 * time.Millisecond
)

// statWhenQuiet waits until a file has kept its size for quietTime. It gives up if that period has not begun within
// lastOutputWait.
func statWhenQuiet(file *os.File) (_ fs.FileInfo, isQuiet bool, _ error) {
	began := time.Now()
	lastChange := began
	lastSize := int64(-1)
	for {
		info, err := file.Stat()
		if err != nil {
			return nil, false, err
		}
		if info.Size() != lastSize {
			lastSize = info.Size()
			lastChange = time.Now()
		}
		isQuiet = time.Since(lastChange) >= quietTime
		isTooLate := lastChange.Sub(began) > lastOutputWait+sizePollInterval // a change is seen up to one poll late
		if isQuiet || isTooLate {
			return info, isQuiet, nil
		}
		time.Sleep(sizePollInterval)
	}
}

// limitLateLines shortens the last lateBytes of a text, which came after the job's end, so that the lines before them
// keep half of a report of tail lines.
func limitLateLines(text []byte, lateBytes int64, tail int) []byte {
	const mark = "[...]\n" // ASCII, because the text is not decoded yet
	if lateBytes <= 0 || lateBytes >= int64(len(text)) || slices.Contains(text, 0) {
		return text
	}
	boundary := bytes.LastIndexByte(text[:len(text)-int(lateBytes)], '\n') + 1
	early := text[:boundary]
	late := string(bytes.TrimRight(text[boundary:], "\n"))
	room := tail - min(bytes.Count(early, []byte("\n")), tail/2)
	if len(early) == 0 || lineCount(late) <= room || room < 2 {
		return text
	}
	return slices.Concat(early, []byte(mark+lastLines(late, room-1)+"\n"))
}
