package picture

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"image"
	"image/color"
	"image/draw"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"blindpost/internal/app/card"
	"blindpost/internal/test/util/picturetest"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func fileOf(p card.Picture) []byte { return must(base64.StdEncoding.DecodeString(p.Data)) }

// pixelsOf also checks that a picture's members describe its file.
func pixelsOf(t *testing.T, p card.Picture) image.Image {
	t.Helper()
	pixels, format, err := image.Decode(bytes.NewReader(fileOf(p)))
	if err != nil || "image/"+format != p.Type || pixels.Bounds().Size() != image.Pt(p.Width, p.Height) {
		t.Fatalf("the file is not an %s of %d × %d pixels: %v", p.Type, p.Width, p.Height, err)
	}
	return pixels
}

func greyAt(m image.Image, x, y int) int {
	return int(color.GrayModel.Convert(m.At(x, y)).(color.Gray).Y)
}

func fill(m draw.Image, r image.Rectangle, c color.Color) {
	draw.Draw(m, r, image.NewUniform(c), image.Point{}, draw.Src)
}

func newSegment(marker byte, content []byte) []byte {
	return append(binary.BigEndian.AppendUint16([]byte{0xff, marker}, uint16(len(content)+2)), content...)
}

func withEXIF(file, exif []byte) []byte {
	return slices.Concat(file[:2], newSegment(markerEXIF, append([]byte("Exif\x00\x00"), exif...)), file[2:])
}

const location = "52.52N 13.40E"

func bigEndianEXIF(orientation byte) []byte {
	return append([]byte{'M', 'M', 0, 42, 0, 0, 0, 8, 0, 1, 1, 0x12, 0, 3, 0, 0, 0, 1, 0, orientation, 0, 0}, location...)
}

func littleEndianEXIF(orientation byte) []byte {
	return append([]byte{'I', 'I', 42, 0, 8, 0, 0, 0, 1, 0, 0x12, 1, 3, 0, 1, 0, 0, 0, orientation, 0, 0, 0}, location...)
}

func TestAPictureIsTurnedUprightAndLosesItsMetadata(t *testing.T) {
	stored := image.NewGray(image.Rect(0, 0, 32, 16))
	for i := range 4 {
		fill(stored, image.Rect(0, 0, 16, 8).Add(image.Pt(i%2*16, i/2*8)), color.Gray{Y: byte(32 + 64*i)})
	}
	// The stored quarters are a, b, c and d in reading order. 0 and 9 are no orientations.
	for orientation, want := range []string{"abcd", "abcd", "badc", "dcba", "cdab", "acbd", "cadb", "dbca", "bdac", "abcd"} {
		for _, file := range [][]byte{
			withEXIF(picturetest.JPEG(stored), bigEndianEXIF(byte(orientation))),
			picturetest.WithChunk(picturetest.PNG(stored), "eXIf", littleEndianEXIF(byte(orientation))),
		} {
			p := must(ForRequest(bytes.NewReader(append(file, location...))))
			pixels := pixelsOf(t, p)
			var got []byte
			for i := range 4 {
				got = append(got, 'a'+byte(greyAt(pixels, i%2*(p.Width-1), i/2*(p.Height-1))/64))
			}
			if string(got) != want || p.OriginalWidth != 0 {
				t.Errorf("%s, orientation %d: quarters %s, want %s; scaled from a width of %d", p.Type, orientation, got, want, p.OriginalWidth)
			}
			if bytes.Contains(fileOf(p), []byte(location)) {
				t.Errorf("%s has kept the location", p.Type)
			}
		}
	}
}

func TestAPictureFillsItsRoomAndRemembersItsSize(t *testing.T) {
	file := withEXIF(picturetest.JPEG(picturetest.Photo(1000, 750)), bigEndianEXIF(6))
	p := must(ForNotification(bytes.NewReader(file)))
	for _, room := range []int{notificationLimits.bytes, 10_000, 4096} {
		p = must(Shrink(p, room))
		pixelsOf(t, p)
		if p.Size() > room || p.Size() < room/2 {
			t.Errorf("the picture takes %d of %d bytes, want between half and all", p.Size(), room)
		}
		keepsShape := math.Abs(float64(p.Width)/float64(p.Height)-0.75) < 0.02
		if !keepsShape || p.OriginalWidth != 750 || p.OriginalHeight != 1000 {
			t.Errorf("the picture is scaled from %d × %d to %d × %d, want the original 750 × 1000 and the same aspect ratio", p.OriginalWidth, p.OriginalHeight, p.Width, p.Height)
		}
	}
}

func TestAScreenshotThatFitsKeepsEachPixel(t *testing.T) {
	screen := picturetest.Screenshot(300, 200).(*image.RGBA)
	got, ok := pixelsOf(t, must(ForRequest(bytes.NewReader(picturetest.PNG(screen))))).(*image.RGBA)
	if !ok || !bytes.Equal(got.Pix, screen.Pix) {
		t.Error("the pixels have changed")
	}
}

func TestLinesOnATransparentPictureStayVisible(t *testing.T) {
	for _, inks := range [][]color.Color{{color.Black}, {color.White}, {color.Black, color.White}, {color.Gray{Y: 0x90}}} {
		graph := image.NewNRGBA(image.Rect(0, 0, 20, 20))
		for i, ink := range inks {
			fill(graph, image.Rect(2, 5+5*i, 18, 6+5*i), ink)
		}
		got := pixelsOf(t, must(ForNotification(bytes.NewReader(picturetest.PNG(graph)))))
		if _, _, _, alpha := got.At(0, 0).RGBA(); alpha != 0xffff {
			t.Errorf("%v: the background is transparent, want it opaque", inks)
		}
		for i := range inks {
			if contrast := greyAt(got, 9, 5+5*i) - greyAt(got, 0, 0); max(contrast, -contrast) < 100 {
				t.Errorf("%v: line %d differs from the background by %d, want at least 100", inks, i, contrast)
			}
		}
	}
}

func TestScalingAveragesTheCoveredArea(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	for range 100 {
		from := image.Pt(1+random.IntN(12), 1+random.IntN(12))
		to := image.Pt(1+random.IntN(from.X), 1+random.IntN(from.Y))
		original := image.NewGray(image.Rectangle{Max: from})
		for i := range original.Pix {
			original.Pix[i] = byte(random.Uint32())
		}
		// On this grid, the pixels of both images consist of whole cells.
		means := make([]float64, to.X*to.Y)
		for y := range from.Y * to.Y {
			for x := range from.X * to.X {
				means[y/from.Y*to.X+x/from.X] += float64(original.GrayAt(x/to.X, y/to.Y).Y) / float64(from.X*from.Y)
			}
		}
		scaled := scale(original, to)
		for i, mean := range means {
			if got := greyAt(scaled, i%to.X, i/to.X); math.Abs(float64(got)-mean) > 0.51 {
				t.Fatalf("%v to %v: pixel %d is %d, want %.1f", from, to, i, got, mean)
			}
		}
	}
}

func TestTheFilesOfCamerasAreRead(t *testing.T) {
	file := picturetest.JPEG(picturetest.Photo(40, 30))
	want := must(ForNotification(bytes.NewReader(file)))
	for name, variant := range map[string][]byte{
		"a frame of Motion JPEG": bytes.Replace(file, standardHuffmanTables(), nil, 1),
		"megabytes of metadata":  slices.Concat(file[:2], bytes.Repeat(newSegment(markerEXIF, make([]byte, 60_000)), 40), file[2:]),
		"a second picture":       slices.Concat(file, file[:2], newSegment(markerJFIF, nil), file[2:]),
		"stray bytes":            slices.Concat(file[:2], []byte("\xff\x00ab\xff\xff"), file[2:]),
	} {
		if got, err := ForNotification(bytes.NewReader(variant)); got != want || len(variant) == len(file) {
			t.Errorf("%s: the picture differs: %v", name, err)
		}
	}
}
