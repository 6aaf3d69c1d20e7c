package picture

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"image"
	"image/jpeg"
	"image/png"
	"io"
	"math"

	"blindpost/internal/app/card"
)

const (
	// usualQuality is the JPEG quality below which fewer pixels look better than more artefacts. highQuality takes
	// about twice the bytes.
	usualQuality = 50
	highQuality  = 85
)

// encode returns the best form of an opaque picture whose Size is at most limit. mediaType is that of the original.
func encode(picture *image.RGBA, mediaType string, limit int) (card.Picture, error) {
	limit -= limit % 3 // Size rounds up
	if mediaType == typePNG {
		lossless := boundedBuffer{limit: limit}
		if png.Encode(&lossless, picture) == nil {
			return newPicture(typePNG, lossless.data, picture), nil
		}
	}
	scaled := picture
	file := encodeJPEG(scaled, usualQuality)
	for len(file) > limit {
		size := scaled.Rect.Size()
		if size == image.Pt(1, 1) {
			return card.Picture{}, fmt.Errorf("%w for %d bytes", ErrTooLarge, limit)
		}
		scaled = scale(picture, scaledBy(size, nextFactor(len(file), limit)))
		file = encodeJPEG(scaled, usualQuality)
	}
	if 2*len(file) <= limit {
		if better := encodeJPEG(scaled, highQuality); len(better) <= limit {
			file = better
		}
	}
	return newPicture(typeJPEG, file, scaled), nil
}

// nextFactor estimates by how much the sides must shrink for a file to fit. A file usually shrinks more slowly than its
// area, because the detail gets denser. Noise vanishes much faster, so one step is bounded.
func nextFactor(size, limit int) float64 {
	const exponent, margin, largestStep = 0.6, 0.97, 0.65
	return max(margin*math.Pow(float64(limit)/float64(size), exponent), largestStep)
}

func encodeJPEG(picture *image.RGBA, quality int) []byte {
	var file bytes.Buffer
	_ = jpeg.Encode(&file, picture, &jpeg.Options{Quality: quality}) // it fails only for a side above maxSide
	return file.Bytes()
}

func newPicture(mediaType string, file []byte, pixels image.Image) card.Picture {
	size := pixels.Bounds().Size()
	return card.Picture{Type: mediaType, Data: base64.StdEncoding.EncodeToString(file), Width: size.X, Height: size.Y}
}

// boundedBuffer fails at its limit, which stops an encoder early.
type boundedBuffer struct {
	data  []byte
	limit int
}

func (b *boundedBuffer) Write(p []byte) (int, error) {
	if len(b.data)+len(p) > b.limit {
		return 0, io.ErrShortBuffer
	}
	b.data = append(b.data, p...)
	return len(p), nil
}
