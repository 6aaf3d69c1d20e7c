package terminal

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/cli/escape"
)

// Screen writes what a person reads. Answers and messages go to standard output,
// remarks of the program to standard error, so that a script can tell them
// apart. On a terminal there is a prompt, and new lines are written above it. Its
// methods may be called concurrently.
type Screen struct {
	out, err io.Writer
	Width    int  // in columns
	height   int  // in lines; 0 is unknown
	draws    bool // out is a terminal
	ansi     bool // the terminal supports escape sequences
	color    bool // ansi is true and NO_COLOR is not set
	Prompt   string
	// size is that of the window now; set if draws is.
	size func() (width, height int)

	mu       sync.Mutex
	prompted bool // the prompt is on the screen
}

// defaultWidth is for terminals that do not say how wide they are.
const defaultWidth = 80

// Styles of text, by escape sequence.
const (
	StyleBold  = "\x1b[1m"
	styleDim   = "\x1b[2m"
	StyleGreen = "\x1b[32m"
	StyleRed   = "\x1b[31m"
	styleNone  = "\x1b[0m"

	// clearLine goes to the beginning of the line and empties it.
	clearLine = "\r\x1b[K"
)

// NewScreen finds out whether the streams are terminals. The prompt is shown only if
// both input and output are.
func NewScreen(e cli.Env, prompt string) *Screen {
	s := &Screen{out: e.Stdout, err: e.Stderr, Width: defaultWidth}
	width, height, terminal := Size(e.Stdout)
	if !terminal {
		return s
	}
	s.height = height
	if width > 0 {
		s.Width = width
	}
	s.draws = true
	s.size = func() (int, int) {
		width, height, _ := Size(e.Stdout)
		return width, height
	}
	s.ansi = e.Variable("TERM") != "dumb" && enableEscapes(e.Stdout)
	s.color = s.ansi && e.Variable("NO_COLOR") == ""
	if _, _, typed := Size(e.Stdin); typed && s.ansi {
		s.Prompt = prompt
	}
	return s
}

// Print writes lines to standard output. They may have styles, so the caller escapes untrusted text.
func (s *Screen) Print(format string, args ...any) {
	s.write(s.out, fmt.Sprintf(format, args...))
}

// Fit breaks the long lines of a text between words, if the screen is a terminal.
func (s *Screen) Fit(text string) string {
	if !s.draws {
		return text
	}
	return Fold(text, s.Width-1, "")
}

// Note writes a remark to standard error. Strings and errors among its arguments are escaped.
func (s *Screen) Note(format string, args ...any) { s.remark(styleDim, format, args...) }

// Warn writes a remark that should not be overlooked.
func (s *Screen) Warn(format string, args ...any) { s.remark(StyleRed, format, args...) }

func (s *Screen) remark(style, format string, args ...any) {
	// The format is ours. An argument may be an error or a name from outside.
	args = slices.Clone(args)
	for i, arg := range args {
		switch arg := arg.(type) {
		case error:
			args[i] = escape.Lines(arg.Error())
		case string:
			args[i] = eachLine(arg)
		}
	}
	s.write(s.err, s.Styled(style, s.Fit(fmt.Sprintf(format, args...))))
}

// eachLine escapes a string and keeps its lines as they are: it is text of ours, or has been through [Sanitize].
func eachLine(text string) string {
	lines := strings.Split(text, "\n")
	for i, l := range lines {
		lines[i] = escape.Line(l)
	}
	return strings.Join(lines, "\n")
}

func (s *Screen) write(w io.Writer, text string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.prompted {
		text = clearLine + text
		s.prompted = false
	}
	// A failed write is ignored: there is no other place to report it.
	_, _ = io.WriteString(w, text+"\n")
}

// Styled puts a style around text if the screen has colours.
func (s *Screen) Styled(style, text string) string {
	if style == "" || !s.color {
		return text
	}
	return style + text + styleNone
}

// Ready shows the prompt if it is not there.
func (s *Screen) Ready() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.Prompt == "" || s.prompted {
		return
	}
	s.prompted = true
	_, _ = io.WriteString(s.out, s.Prompt)
}

// Entered says that the person has pressed Enter, which moved the cursor.
func (s *Screen) Entered() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.prompted = false
}

// ShowQR draws a QR code, or says why not.
func (s *Screen) ShowQR(text string) {
	if !s.draws {
		s.Note("(The QR code is left out: this is not a terminal.)")
		return
	}
	lines, err := drawQR(text, s.Width, s.height, s.ansi)
	switch {
	case errors.Is(err, errQRTooWide):
		s.Note("(The QR code is left out: %v. Make the window wider and type /pair, or use the text below.)", err)
		return
	case err != nil:
		s.Note("(The QR code is left out: %v.)", err)
		return
	}
	s.Print("\n%s\n", strings.Join(lines, "\n"))
	if s.height > 0 && s.height < len(lines) {
		s.Note("(The QR code needs %d lines, but the window has %d: make it taller, or use the text below.)", len(lines), s.height)
	}
}
