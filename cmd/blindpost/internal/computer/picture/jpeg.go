package picture

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"image"
	"image/color"
	"image/jpeg"
	"io"
	"slices"
)

const jpegStart = "\xff\xd8"

// The markers of JPEG's segments. Each follows a byte 0xff.
const (
	markerBaseline     = 0xc0
	markerExtended     = 0xc1
	markerProgressive  = 0xc2
	markerHuffman      = 0xc4
	markerFirstRestart = 0xd0
	markerLastRestart  = 0xd7
	markerScan         = 0xda
	markerJFIF         = 0xe0
	markerEXIF         = 0xe1
	markerAdobe        = 0xee
)

// segment is a part of a JPEG file: 0xff, a marker, two bytes of length, and the content.
type segment []byte

func (s segment) marker() byte    { return s[1] }
func (s segment) content() []byte { return s[4:] }

// isMetadata reports whether the decoder would skip the segment. Those of JFIF and Adobe name the colour space.
func (s segment) isMetadata() bool { return s.marker() > markerJFIF && s.marker() != markerAdobe }

// readSegment skips stray bytes before the segment, as decoders do.
func readSegment(file *bufio.Reader) (segment, error) {
	for {
		head, err := file.Peek(4)
		if err != nil {
			return nil, err
		}
		marker := head[1]
		isRestart := marker >= markerFirstRestart && marker <= markerLastRestart
		isPadding := marker == 0 || marker == 0xff
		if head[0] != 0xff || isPadding || isRestart {
			_, _ = file.Discard(1) // it is in the buffer
			continue
		}
		length := int(binary.BigEndian.Uint16(head[2:]))
		if length < 2 {
			return nil, errors.New("a segment is too short")
		}
		s := make(segment, 2+length)
		_, err = io.ReadFull(file, s)
		return s, err
	}
}

func readJPEGHeader(file *bufio.Reader) (header, error) {
	h := header{mediaType: typeJPEG, kept: append([]byte(jpegStart), standardHuffmanTables()...)}
	_, _ = file.Discard(len(jpegStart)) // it is in the buffer
	var frame segment
	for len(h.kept) < maxHeader {
		s, err := readSegment(file)
		if err != nil {
			return h, err
		}
		if !s.isMetadata() {
			h.kept = append(h.kept, s...)
		}
		switch s.marker() {
		case markerEXIF:
			if exif, ok := bytes.CutPrefix(s.content(), []byte("Exif\x00\x00")); ok {
				h.orientation = cmp.Or(h.orientation, readOrientation(exif))
			}
		case markerBaseline, markerExtended, markerProgressive:
			if frame != nil {
				return h, errors.New("it has two frames")
			}
			frame = s
		case markerJFIF:
			if frame != nil { // DecodeConfig would not see it, and could report another colour space than Decode uses
				h.kept = h.kept[:len(h.kept)-len(s)]
			}
		case markerScan:
			config, err := jpeg.DecodeConfig(bytes.NewReader(h.kept))
			if err != nil {
				return h, err
			}
			h.size = image.Pt(config.Width, config.Height)
			h.memory = jpegMemory(config, frame)
			return h, nil
		}
	}
	return h, errLongHeader
}

// standardHuffmanTables returns the segment with the tables of the JPEG standard, which the encoder always writes. The
// snapshots of many webcams are frames of Motion JPEG, which omit them. A file's own tables replace them.
func standardHuffmanTables() segment {
	var file bytes.Buffer
	_ = jpeg.Encode(&file, image.NewRGBA(image.Rect(0, 0, 1, 1)), nil) // it writes to memory
	file.Next(len(jpegStart))
	segments := bufio.NewReader(&file)
	for {
		s, err := readSegment(segments)
		if err != nil || s.marker() == markerHuffman {
			return s
		}
	}
}

// jpegMemory returns how many bytes the decoder allocates for a frame that DecodeConfig has accepted.
func jpegMemory(config image.Config, frame segment) int64 {
	width, height := int64(config.Width), int64(config.Height)
	// A component has three bytes. The second says how many blocks of 8 × 8 samples it has across and down in one coded unit.
	components := frame.content()[6:]
	units := divideUp(width, 8*int64(components[1]>>4)) * divideUp(height, 8*int64(components[1]&0xf))
	var samples int64
	for c := range slices.Chunk(components, 3) {
		samples += units * int64(c[1]>>4) * int64(c[1]&0xf) * 64
	}
	memory := samples
	if frame.marker() == markerProgressive {
		memory += 4 * samples // all coefficients are held until the last scan
	}
	if config.ColorModel == color.RGBAModel || config.ColorModel == color.CMYKModel {
		memory += 4 * width * height // the samples are copied into a second image
	}
	return memory
}

// maxScans bounds the time of decoding, because a scan of a few bytes can visit every pixel. Encoders write about ten.
const maxScans = 100

// scanReader reads a JPEG file from its first scan on, and fails at a marker that would make decoding cost more than
// the header has said. It first returns all bytes before that marker, so that whatever follows the picture's end
// causes no error.
type scanReader struct {
	file     io.Reader
	previous byte
	scans    int
	err      error
}

func (r *scanReader) Read(p []byte) (int, error) {
	if r.err != nil {
		return 0, r.err
	}
	n, err := r.file.Read(p)
	for i, b := range p[:n] {
		if r.previous == 0xff {
			r.noteMarker(b)
		}
		if r.err != nil {
			return i, r.err
		}
		r.previous = b
	}
	return n, err
}

func (r *scanReader) noteMarker(marker byte) {
	switch marker {
	case markerJFIF, markerAdobe:
		r.err = errors.New("it names its colour space after its pixels")
	case markerScan:
		r.scans++
		if r.scans >= maxScans {
			r.err = errors.New("it has too many scans")
		}
	}
}
