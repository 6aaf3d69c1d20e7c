// Package picture turns a JPEG or PNG file into the small picture that a phone gets.
//
// It reads the header, refuses what would take too much memory, decodes the pixels, scales them down, applies the EXIF
// orientation, puts a background behind transparent parts, and encodes the result anew. Only pixels pass through, so
// none of the file's metadata leaves the computer.
//
// A process converts one picture at a time, so a server must receive an upload completely before it passes it here.
package picture

import (
	"bufio"
	"encoding/base64"
	"errors"
	"fmt"
	"image"
	"io"
	"runtime/debug"
	"strings"
	"sync"

	"blindpost/internal/app/card"
)

const (
	// MaxFileBytes bounds how much is read of a file.
	MaxFileBytes = 64 << 20
	// maxMemory is how much a process may take to convert a picture, in bytes. otherMemory is the part of it that the
	// decoder cannot have, because the program and the scaled copy need it.
	maxMemory   = 150_000_000
	otherMemory = 58_000_000
)

// The reasons for which a file is refused. No error quotes any of its content.
var (
	ErrFormat   = errors.New("a picture must be a JPEG or PNG file")
	ErrTooLarge = errors.New("the picture is too large")
	ErrDamaged  = errors.New("the picture is damaged")
	ErrAnimated = errors.New("the picture of a request must not be an animation, because the phone would show only one frame")
)

// limits describe the picture that is wanted.
type limits struct {
	pixels, bytes    int
	refusesAnimation bool
}

// A notification's picture leaves about 1 kB of its message for text. That of a request loads within a minute at 56 kbit/s,
// also behind API Gateway, where it is encoded in base64 three times. It may have the pixels of a 5K screen at half
// its resolution.
var (
	notificationLimits = limits{pixels: 1280 * 960, bytes: 47_000}
	requestLimits      = limits{pixels: 2560 * 1440, bytes: 160 << 10, refusesAnimation: true}
)

// ForNotification converts a file into the picture of a notification. Of an animation it takes the still image.
func ForNotification(file io.Reader) (card.Picture, error) { return convert(file, notificationLimits) }

// ForRequest converts a file into the picture of a request.
func ForRequest(file io.Reader) (card.Picture, error) { return convert(file, requestLimits) }

// Shrink returns a picture whose Size is at most size, to make room for a long text.
func Shrink(p card.Picture, size int) (card.Picture, error) {
	if p.Size() <= size {
		return p, nil
	}
	file := base64.NewDecoder(base64.StdEncoding, strings.NewReader(p.Data))
	smaller, err := convert(file, limits{pixels: requestLimits.pixels, bytes: size})
	if err == nil && p.OriginalWidth > 0 {
		smaller.OriginalWidth = p.OriginalWidth
		smaller.OriginalHeight = p.OriginalHeight
	}
	return smaller, err
}

// converting is held during a conversion, so that maxMemory holds for the whole process.
var converting sync.Mutex

func convert(file io.Reader, want limits) (card.Picture, error) {
	converting.Lock()
	defer converting.Unlock()
	input := &source{file: file}
	rest := bufio.NewReader(input)
	h, err := readHeader(rest)
	if err != nil {
		return card.Picture{}, input.explain(err)
	}
	if err := h.check(want); err != nil {
		return card.Picture{}, err
	}
	defer h.releaseMemory()
	scaled, err := decodeScaled(h, rest, want.pixels)
	if err != nil {
		return card.Picture{}, input.explain(err)
	}
	h.releaseMemory()
	flatten(scaled)
	p, err := encode(h.orientation.apply(scaled), h.mediaType, want.bytes)
	if err != nil {
		return card.Picture{}, err
	}
	if original := h.orientation.size(h.size); original != image.Pt(p.Width, p.Height) {
		p.OriginalWidth = original.X
		p.OriginalHeight = original.Y
	}
	return p, nil
}

// decodeScaled returns a copy of the picture with at most so many pixels.
func decodeScaled(h header, rest io.Reader, pixels int) (*image.RGBA, error) {
	whole, err := h.decode(rest)
	if err != nil {
		return nil, err
	}
	return scale(whole, sizeWithin(h.size, pixels)), nil
}

// releaseMemory frees what a large picture has left. The collector would let the heap grow to twice its size first.
func (h header) releaseMemory() {
	const worthwhile = 2 << 20
	if h.memory > worthwhile {
		debug.FreeOSMemory()
	}
}

// source reads a file up to MaxFileBytes. It remembers a failure to read, which is no damage of the picture.
type source struct {
	file io.Reader
	read int
	err  error
}

func (s *source) Read(p []byte) (int, error) {
	if s.read >= MaxFileBytes {
		s.err = fmt.Errorf("%w: its file must be at most %d MiB", ErrTooLarge, MaxFileBytes>>20)
		return 0, s.err
	}
	n, err := s.file.Read(p)
	s.read += n
	if err != nil && !errors.Is(err, io.EOF) {
		s.err = err
	}
	return n, err
}

// explain returns the cause of an error that has occurred while the file was parsed.
func (s *source) explain(err error) error {
	switch {
	case s.err != nil:
		return s.err
	case errors.Is(err, ErrFormat):
		return err
	case isUnsupported(err):
		return fmt.Errorf("%w of the usual kind: %w", ErrFormat, err)
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return fmt.Errorf("%w: the file is incomplete", ErrDamaged)
	}
	return fmt.Errorf("%w: %w", ErrDamaged, err)
}
