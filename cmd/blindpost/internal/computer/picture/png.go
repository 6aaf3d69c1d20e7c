package picture

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"image"
	"image/color"
	"image/png"
	"io"
	"slices"
)

const (
	pngStart = "\x89PNG\r\n\x1a\n"
	// A chunk has its length and its name before the content, and a checksum after it.
	chunkHead, chunkTail = 8, 4
	// interlaceOffset is the place in a file of the last byte of IHDR, its first chunk.
	interlaceOffset = len(pngStart) + chunkHead + 12
)

func readPNGHeader(file *bufio.Reader) (header, error) {
	h := header{mediaType: typePNG, kept: []byte(pngStart)}
	_, _ = file.Discard(len(pngStart)) // it is in the buffer
	hasTransparentColour := false
	for {
		head, err := file.Peek(chunkHead)
		if err != nil {
			return h, err
		}
		length := chunkHead + int64(binary.BigEndian.Uint32(head)) + chunkTail
		name := string(head[4:])
		h.isAnimated = h.isAnimated || name == "acTL"
		hasTransparentColour = hasTransparentColour || name == "tRNS"
		switch name {
		case "IDAT":
			config, err := png.DecodeConfig(bytes.NewReader(slices.Concat(h.kept, head)))
			if err != nil {
				return h, err
			}
			h.size = image.Pt(config.Width, config.Height)
			h.memory = int64(config.Width) * int64(config.Height) * pngPixelBytes(config.ColorModel, hasTransparentColour)
			if h.kept[interlaceOffset] != 0 {
				h.memory *= 2 // each pass is decoded into an image of its own
			}
			return h, nil
		case "IHDR", "PLTE", "tRNS", "eXIf":
			err = h.keepChunk(file, name, length)
		default:
			_, err = io.CopyN(io.Discard, file, length)
		}
		if err != nil {
			return h, err
		}
	}
}

func (h *header) keepChunk(file io.Reader, name string, length int64) error {
	if int64(len(h.kept))+length > maxHeader {
		return errLongHeader
	}
	chunk := make([]byte, length)
	if _, err := io.ReadFull(file, chunk); err != nil {
		return err
	}
	if name == "eXIf" {
		h.orientation = readOrientation(chunk[chunkHead:])
	} else {
		h.kept = append(h.kept, chunk...)
	}
	return nil
}

// pngPixelBytes returns how many bytes the decoder allocates for a pixel.
func pngPixelBytes(model color.Model, hasTransparentColour bool) int64 {
	greyChannels := int64(1)
	if hasTransparentColour {
		greyChannels = 4
	}
	switch model {
	case color.GrayModel:
		return greyChannels
	case color.Gray16Model:
		return 2 * greyChannels
	case color.RGBAModel, color.NRGBAModel:
		return 4
	case color.RGBA64Model, color.NRGBA64Model:
		return 8
	}
	return 1 // an index into the palette
}
