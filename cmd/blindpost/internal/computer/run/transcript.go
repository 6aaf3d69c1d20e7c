package run

import (
	"cmp"
	"io"
	"strings"
	"sync"
	"unicode"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/computer/readable"
)

// transcript keeps the ends of a command's output for the report.
type transcript struct {
	mu sync.Mutex
	// merged has both streams in the order of their arrival. The others stay empty if both share a destination.
	merged, stdout, stderr readable.Stream
	// isUnordered says that the order between the streams is unknown, because one of them went to its own file.
	isUnordered bool
	// remarks has a sentence for each stream that is left out or was not read back in full, and "" for the other files.
	remarks []string
}

// newTranscript reads output that is not UTF-8 in the encoding of the locale, which the command inherits.
func newTranscript(e cli.Env) *transcript {
	empty := readable.Stream{Charset: readable.LocaleCharset(e.Variable)}
	return &transcript{merged: empty, stdout: empty, stderr: empty}
}

// recorder writes to some streams of a transcript.
type recorder struct {
	mu      *sync.Mutex
	streams io.Writer
}

func (r recorder) Write(p []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.streams.Write(p)
}

func (t *transcript) recorderOf(streams ...io.Writer) io.Writer {
	return recorder{mu: &t.mu, streams: io.MultiWriter(streams...)}
}

// excerpt is the last lines of a stream, unless they are binary data.
type excerpt struct {
	// doubt says why the text may have been decoded wrongly, and is usually empty.
	text, doubt string
	isBinary    bool
}

// tail returns the last lines of the streams that are text, and a sentence about a stream that is not.
func (t *transcript) tail(lines int) (_ excerpt, remark string) {
	const notText = "Its output is not text."
	t.mu.Lock()
	defer t.mu.Unlock()
	stdout := excerptOf(&t.stdout, lines)
	stderr := excerptOf(&t.stderr, lines)
	switch {
	case stdout.isBinary && stderr.text != "":
		return stderr, "Its standard output is not text."
	case stderr.isBinary && stdout.text != "":
		return stdout, "Its standard error is not text."
	case stdout.isBinary || stderr.isBinary:
		return excerpt{}, notText
	}
	bothFit := lineCount(stdout.text)+lineCount(stderr.text) <= lines && len(stdout.text)+len(stderr.text) <= lastBytes
	if t.isUnordered || !bothFit {
		return shareLines(stdout, stderr, lines), ""
	}
	merged := excerptOf(&t.merged, lines)
	if merged.isBinary {
		return excerpt{}, notText
	}
	return merged, ""
}

// shareLines joins the ends of two streams. Standard error may take half of the lines, and any that standard output
// does not need. It comes last, because a report that is too long keeps its end.
func shareLines(stdout, stderr excerpt, lines int) excerpt {
	if stderr.text == "" {
		return stdout
	}
	stdoutShare := max(lines/2, lines-lineCount(stderr.text))
	stdoutLines := min(stdoutShare, lineCount(stdout.text))
	if stdoutLines == 0 {
		return stderr
	}
	return excerpt{
		text:  lastLines(stdout.text, stdoutLines) + "\n" + lastLines(stderr.text, lines-stdoutLines),
		doubt: cmp.Or(stderr.doubt, stdout.doubt),
	}
}

func lineCount(text string) int {
	if text == "" {
		return 0
	}
	return strings.Count(text, "\n") + 1
}

func excerptOf(stream *readable.Stream, lines int) excerpt {
	text, doubt, _ := stream.Text()
	text = strings.TrimRightFunc(text, unicode.IsSpace)
	// The end decides, because text may follow binary data. One or two lines would be too few to tell.
	sample := lastLines(text, max(lines, defaultTail))
	if strings.Contains(sample, "\x00") && (stream.IsBinary() || readable.IsBinary([]byte(sample))) {
		return excerpt{isBinary: true}
	}
	text = lastLines(sample, lines)
	if !strings.ContainsFunc(text, func(r rune) bool { return r > unicode.MaxASCII || r == 0 }) {
		doubt = "" // it is about lines that are not sent
	}
	return excerpt{text: text, doubt: doubt}
}

// lastLines returns the end of a text. count must be positive.
func lastLines(text string, count int) string {
	lineBreak := len(text)
	for ; count > 0 && lineBreak >= 0; count-- {
		lineBreak = strings.LastIndexByte(text[:lineBreak], '\n')
	}
	return text[lineBreak+1:]
}
