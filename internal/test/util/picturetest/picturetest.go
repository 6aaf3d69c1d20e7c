// Package picturetest generates picture files for tests and benchmarks.
package picturetest

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"image"
	"image/jpeg"
	"image/png"
	"slices"
)

// Photo returns an image with gradients, edges and noise, which compresses about as badly as a photo does.
func Photo(width, height int) image.Image {
	photo := image.NewYCbCr(image.Rect(0, 0, width, height), image.YCbCrSubsampleRatio420)
	for y := range height {
		for x := range width {
			photo.Y[photo.YOffset(x, y)] = byte(100*y/height) + noise(x/37, y/29)/3 + noise(x/5, y/5)/10 + noise(x, y)/24
			photo.Cb[photo.COffset(x, y)] = byte(96 + 64*x/width)
			photo.Cr[photo.COffset(x, y)] = 112 + noise(x/90, y/70)/8
		}
	}
	return photo
}

// Screenshot returns an image with rows of small dark marks on white, which stand for text.
func Screenshot(width, height int) image.Image {
	screen := image.NewRGBA(image.Rect(0, 0, width, height))
	for y := range height {
		for x := range width {
			pixel := "\xff\xff\xff\xff"
			if y%40 < 20 && noise(x/3, y/4) < 70 {
				pixel = "\x20\x20\x30\xff"
			}
			copy(screen.Pix[screen.PixOffset(x, y):], pixel)
		}
	}
	return screen
}

// noise hashes a place.
func noise(x, y int) byte {
	h := uint32(x)*0x9e3779b1 + uint32(y)*0x85ebca6b
	return byte((h ^ h>>15) * 0xc2b2ae35 >> 24)
}

// JPEG encodes an image as a camera does.
func JPEG(m image.Image) []byte {
	var file bytes.Buffer
	_ = jpeg.Encode(&file, m, &jpeg.Options{Quality: 90}) // it writes to memory
	return file.Bytes()
}

// PNG encodes an image.
func PNG(m image.Image) []byte {
	var file bytes.Buffer
	_ = (&png.Encoder{CompressionLevel: png.BestSpeed}).Encode(&file, m) // it writes to memory
	return file.Bytes()
}

// Chunk returns a chunk of a PNG file.
func Chunk(name string, content []byte) []byte {
	chunk := slices.Concat(binary.BigEndian.AppendUint32(nil, uint32(len(content))), []byte(name), content)
	return binary.BigEndian.AppendUint32(chunk, crc32.ChecksumIEEE(chunk[4:]))
}

// WithChunk adds a chunk behind the first one of a PNG file.
func WithChunk(file []byte, name string, content []byte) []byte {
	const endOfFirst = 33
	return slices.Concat(file[:endOfFirst], Chunk(name, content), file[endOfFirst:])
}

// Animated marks a PNG file as an animation of two frames.
func Animated(file []byte) []byte { return WithChunk(file, "acTL", []byte{0, 0, 0, 2, 0, 0, 0, 0}) }
