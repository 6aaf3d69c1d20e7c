package terminal

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"blindpost/shared/base/backoff"
)

const (
	// resizePoll is how often ShowQRLast looks at a window that is too small.
	resizePoll = 200 * time.Millisecond
	// minCaptionWidth is the least number of columns beside a code that a caption is put into.
	minCaptionWidth = 16
)

// Draws reports whether standard output is a terminal, and so can show a QR code.
func (s *Screen) Draws() bool { return s.draws }

// ShowQRLast draws the first of texts whose QR code is whole in the window, with the cursor below it. The
// caption, one paragraph for each line, stands beside the code, because the lines above may have scrolled away.
//
// If none fits, it writes the first as a picture and names the file, and draws a code as soon as the window has
// grown. stop ends that and deletes the picture, which holds a secret. It may be called more than once.
func (s *Screen) ShowQRLast(texts []string, caption string) (stop func()) {
	if !s.draws {
		s.ShowQR(texts[0])
		return func() {}
	}
	width, height := s.size()
	if s.drawWhole(texts, caption, width, height) {
		return func() {}
	}
	if smallest, err := encodeQR(texts[len(texts)-1]); err == nil {
		columns := smallest.Size + 2*qrNarrowBorder
		s.Warn("The QR code needs %d columns and %d lines. It appears when you make the window larger or the font smaller.", columns, (columns+1)/2+1)
	}
	picture, err := writeQRPicture(texts[0])
	if err != nil {
		s.Warn("The code could not be saved as a picture either: %v.", err)
	} else {
		s.Print("Or open this picture of it: %s", picture)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var watcher sync.WaitGroup
	watcher.Go(func() {
		for backoff.Sleep(ctx, resizePoll) == nil {
			if w, h := s.size(); w != width || h != height {
				width, height = w, h
				if s.drawWhole(texts, caption, w, h) {
					return
				}
			}
		}
	})
	return sync.OnceFunc(func() {
		cancel()
		watcher.Wait()
		_ = os.Remove(picture) // the code in it has expired or is spent
	})
}

// drawWhole draws the first of texts that fits, and reports whether there is one. A size of 0 is unknown.
func (s *Screen) drawWhole(texts []string, caption string, width, height int) bool {
	if width == 0 {
		width = defaultWidth
	}
	for _, text := range texts {
		lines, err := drawQR(text, width, max(height-1, 0), s.ansi)
		if err != nil || (height > 0 && len(lines) >= height) {
			continue
		}
		columns := utf8.RuneCountInString(strings.TrimSuffix(strings.TrimPrefix(lines[0], qrInk), qrReset)) // it is all border
		if room := width - columns - 3; room >= minCaptionWidth {
			for i, words := range strings.Split(Fold(caption, min(room, 40), ""), "\n") {
				if i+1 < len(lines) && utf8.RuneCountInString(words) <= room {
					lines[i+1] += "  " + words
				}
			}
		}
		s.Print("%s", strings.Join(lines, "\n"))
		return true
	}
	return false
}

// writeQRPicture returns the name of a new PNG file that only this user can read.
func writeQRPicture(text string) (string, error) {
	code, err := encodeQR(text)
	if err != nil {
		return "", err
	}
	f, err := os.CreateTemp("", "blindpost-code-*.png")
	if err != nil {
		return "", err
	}
	_, err = f.Write(code.PNG())
	if err = errors.Join(err, f.Close()); err != nil {
		return "", fmt.Errorf("failed to write it: %w", errors.Join(err, os.Remove(f.Name())))
	}
	return f.Name(), nil
}
