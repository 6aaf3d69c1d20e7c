package picture

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"blindpost/internal/test/util/alloctest"
	"blindpost/internal/test/util/picturetest"
)

// jpegHeader ends where the pixels would begin. sampling is 0x22 for 4:2:0, and 0x11 for 4:4:4.
func jpegHeader(marker byte, width, height uint16, sampling byte) []byte {
	frame := binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint16([]byte{8}, height), width)
	frame = append(frame, 3, 1, sampling, 0, 2, 0x11, 0, 3, 0x11, 0)
	return slices.Concat([]byte(jpegStart), newSegment(marker, frame), newSegment(markerScan, []byte{3, 1, 0, 2, 0, 3, 0, 0, 0, 0}))
}

// The colour types of PNG.
const pngGrey, pngRGBA = 0, 6

// pngHeader ends where the pixels would begin.
func pngHeader(width, height uint32, depth, colourType, interlace byte) []byte {
	size := binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(nil, width), height)
	first := picturetest.Chunk("IHDR", append(size, depth, colourType, 0, 0, interlace))
	return slices.Concat([]byte(pngStart), first, picturetest.Chunk("IDAT", []byte{0x78, 0x9c}))
}

func TestTheHeaderDecidesWhatIsTooLarge(t *testing.T) {
	for name, file := range map[string][]byte{
		"24 megapixels in 4:4:4":    jpegHeader(markerBaseline, 6000, 4000, 0x11),
		"50 megapixels in 4:2:0":    jpegHeader(markerBaseline, 8160, 6120, 0x22),
		"12 megapixels progressive": jpegHeader(markerProgressive, 4032, 3024, 0x22),
		"5K":                        pngHeader(5120, 2880, 8, pngRGBA, 0),
	} {
		if err := must(readHeader(bufio.NewReader(bytes.NewReader(file)))).check(requestLimits); err != nil {
			t.Errorf("%s: check = %v, want nil", name, err)
		}
	}
	for name, file := range map[string][]byte{
		"24 megapixels progressive": jpegHeader(markerProgressive, 6000, 4000, 0x22),
		"the largest JPEG":          jpegHeader(markerBaseline, 65535, 65535, 0x22),
		"5K with 16 bits":           pngHeader(5120, 2880, 16, pngRGBA, 0),
		"5K interlaced":             pngHeader(5120, 2880, 8, pngRGBA, 1),
	} {
		alloctest.AtMost(t, 1<<20, func() {
			if _, err := ForNotification(bytes.NewReader(file)); !errors.Is(err, ErrTooLarge) || !strings.Contains(err.Error(), "150 MB") {
				t.Errorf("ForNotification(%s) = %v, want ErrTooLarge with the limit of 150 MB", name, err)
			}
		})
	}
}

// The decoders allocate their images before they miss the pixels.
func TestDecodingTakesNoMoreThanTheHeaderSays(t *testing.T) {
	const buffers = 150_000
	for _, file := range [][]byte{
		jpegHeader(markerBaseline, 801, 601, 0x11),
		jpegHeader(markerBaseline, 801, 601, 0x21),
		jpegHeader(markerProgressive, 801, 601, 0x22),
		pngHeader(801, 601, 16, pngRGBA, 0),
		pngHeader(801, 601, 1, pngGrey, 0),
		picturetest.WithChunk(pngHeader(801, 601, 16, pngGrey, 0), "tRNS", []byte{0, 0}),
	} {
		rest := bufio.NewReader(bytes.NewReader(file))
		h := must(readHeader(rest))
		alloctest.AtMost(t, int(h.memory)+buffers, func() { h.decode(rest) })
	}
}

func TestARefusalNamesItsCause(t *testing.T) {
	photo := picturetest.JPEG(picturetest.Photo(16, 16))
	screen := picturetest.PNG(picturetest.Screenshot(16, 16))
	end := len(photo) - 2
	scan := photo[bytes.Index(photo, []byte{0xff, markerScan}):end]
	for _, c := range []struct {
		file  []byte
		want  error
		words string
	}{
		{nil, ErrFormat, "empty"},
		{[]byte("%PDF-1.7\n"), ErrFormat, "a PDF"},
		{[]byte("GIF89a\x01\x00\x01\x00"), ErrFormat, "another format"},
		{jpegHeader(0xc9, 16, 16, 0x11), ErrFormat, "unsupported"}, // arithmetic coding
		{photo[:100], ErrDamaged, "incomplete"},
		{photo[:end-9], ErrDamaged, ""},
		{screen[:len(screen)-20], ErrDamaged, ""},
		{jpegHeader(markerBaseline, 16, 0, 0x11), ErrDamaged, "no pixels"},
		{slices.Concat(photo[:end], bytes.Repeat(scan, maxScans), photo[end:]), ErrDamaged, "scans"},
		{slices.Concat(photo[:end], newSegment(markerAdobe, nil), photo[end:]), ErrDamaged, "colour space"},
		{pngHeader(70_000, 1, 8, pngRGBA, 0), ErrTooLarge, "65535"},
		{picturetest.Animated(screen), ErrAnimated, ""},
	} {
		if _, err := ForRequest(bytes.NewReader(c.file)); !errors.Is(err, c.want) || !strings.Contains(err.Error(), c.words) {
			t.Errorf("ForRequest = %v, want %v with %q", err, c.want, c.words)
		}
	}
	broken := io.MultiReader(bytes.NewReader(photo[:end-9]), iotest.ErrReader(io.ErrClosedPipe))
	if _, err := ForRequest(broken); !errors.Is(err, io.ErrClosedPipe) || errors.Is(err, ErrDamaged) {
		t.Errorf("a failure to read is reported as: %v", err)
	}
}

func TestADamagedFileIsConvertedOrRefused(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	for _, whole := range [][]byte{
		withEXIF(picturetest.JPEG(picturetest.Photo(8, 8)), bigEndianEXIF(6)),
		picturetest.WithChunk(picturetest.PNG(picturetest.Screenshot(8, 8)), "eXIf", bigEndianEXIF(6)),
	} {
		for i := range whole {
			changed := slices.Clone(whole)
			changed[i] = byte(random.Uint32())
			for _, file := range [][]byte{changed, whole[:i]} {
				p, err := ForNotification(bytes.NewReader(file))
				if err == nil {
					pixelsOf(t, p)
				} else if !errors.Is(err, ErrDamaged) && !errors.Is(err, ErrFormat) {
					t.Fatalf("damage at byte %d gives %v, want a picture, ErrDamaged or ErrFormat", i, err)
				}
			}
		}
	}
}
