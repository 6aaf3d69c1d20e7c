package picture

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"image"
	"image/jpeg"
	"image/png"
	"io"

	"blindpost/cmd/blindpost/internal/computer/readable"
)

const (
	typeJPEG = "image/jpeg"
	typePNG  = "image/png"

	// maxSide is the longest side that JPEG allows. For PNG it bounds the buffers that hold a row.
	maxSide = 65_535
	// maxHeader bounds what is held of a header, in bytes. Metadata that is skipped does not count.
	maxHeader = 1 << 20
)

var errLongHeader = errors.New("its header is too long")

// header is what a file says before its pixels. The standard library's DecodeConfig tells neither the orientation nor
// the properties on which the decoder's memory depends.
type header struct {
	mediaType   string
	size        image.Point
	orientation orientation
	isAnimated  bool
	// memory is how many bytes the decoder allocates.
	memory int64
	// kept has the parts of the header that the decoder needs.
	kept []byte
}

// readHeader reads a file up to its pixels.
func readHeader(file *bufio.Reader) (header, error) {
	start, _ := file.Peek(512) // a file may be shorter, and the source remembers any other error
	switch {
	case bytes.HasPrefix(start, []byte(jpegStart+"\xff")):
		return readJPEGHeader(file)
	case bytes.HasPrefix(start, []byte(pngStart)):
		return readPNGHeader(file)
	case len(start) == 0:
		return header{}, fmt.Errorf("%w, and this is empty", ErrFormat)
	}
	switch kind := readable.FileKind(start); kind {
	case "":
		return header{}, ErrFormat
	case readable.KindPicture:
		return header{}, fmt.Errorf("%w, and this one has another format", ErrFormat)
	default:
		return header{}, fmt.Errorf("%w, and this is %s", ErrFormat, kind)
	}
}

// check returns why the picture must not be decoded.
func (h header) check(want limits) error {
	switch {
	case h.size.X == 0 || h.size.Y == 0:
		return fmt.Errorf("%w: it has no pixels", ErrDamaged)
	case max(h.size.X, h.size.Y) > maxSide:
		return fmt.Errorf("%w: a side must have at most %d pixels", ErrTooLarge, maxSide)
	case h.memory+otherMemory > maxMemory:
		return fmt.Errorf("%w: its %d × %d pixels would take %d MB of memory, and the limit is %d MB",
			ErrTooLarge, h.size.X, h.size.Y, divideUp(h.memory+otherMemory, 1e6), maxMemory/1_000_000)
	case h.isAnimated && want.refusesAnimation:
		return ErrAnimated
	}
	return nil
}

// decode reads the rest of the file.
func (h header) decode(rest io.Reader) (image.Image, error) {
	if h.mediaType == typePNG {
		return png.Decode(io.MultiReader(bytes.NewReader(h.kept), rest))
	}
	return jpeg.Decode(io.MultiReader(bytes.NewReader(h.kept), &scanReader{file: rest}))
}

func isUnsupported(err error) bool {
	return errors.As(err, new(jpeg.UnsupportedError)) || errors.As(err, new(png.UnsupportedError))
}

func divideUp(a, b int64) int64 { return (a + b - 1) / b }
