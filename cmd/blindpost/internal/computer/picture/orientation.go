package picture

import (
	"encoding/binary"
	"image"
)

// orientation says how stored pixels become an upright picture: they are mirrored first, and then transposed. The zero
// value leaves them as they are.
type orientation struct{ mirrorX, mirrorY, transpose bool }

// exifOrientations has the meaning of each value of EXIF's tag.
var exifOrientations = [...]orientation{
	2: {mirrorX: true},
	3: {mirrorX: true, mirrorY: true},
	4: {mirrorY: true},
	5: {transpose: true},
	6: {transpose: true, mirrorY: true},
	7: {transpose: true, mirrorX: true, mirrorY: true},
	8: {transpose: true, mirrorX: true},
}

// readOrientation looks for the tag in the first directory of EXIF data. It ignores damaged data, as viewers do.
func readOrientation(exif []byte) orientation {
	const headerSize, countSize, entrySize, orientationTag = 8, 2, 12, 0x0112
	if len(exif) < headerSize {
		return orientation{}
	}
	var order binary.ByteOrder = binary.BigEndian
	if exif[0] == 'I' {
		order = binary.LittleEndian
	}
	directory := int64(order.Uint32(exif[4:]))
	if directory+countSize > int64(len(exif)) {
		return orientation{}
	}
	entries := exif[directory+countSize:]
	count := min(int(order.Uint16(exif[directory:])), len(entries)/entrySize)
	for i := range count {
		entry := entries[i*entrySize:]
		value := int(order.Uint16(entry[8:]))
		if order.Uint16(entry) == orientationTag && value < len(exifOrientations) {
			return exifOrientations[value]
		}
	}
	return orientation{}
}

// size returns the size of the upright picture.
func (o orientation) size(stored image.Point) image.Point {
	if o.transpose {
		return image.Pt(stored.Y, stored.X)
	}
	return stored
}

// apply returns the upright picture.
func (o orientation) apply(stored *image.RGBA) *image.RGBA {
	if o == (orientation{}) {
		return stored
	}
	size := stored.Rect.Size()
	upright := image.NewRGBA(image.Rectangle{Max: o.size(size)})
	for y := range size.Y {
		for x := range size.X {
			to := image.Pt(x, y)
			if o.mirrorX {
				to.X = size.X - 1 - x
			}
			if o.mirrorY {
				to.Y = size.Y - 1 - y
			}
			if o.transpose {
				to = image.Pt(to.Y, to.X)
			}
			upright.SetRGBA(to.X, to.Y, stored.RGBAAt(x, y))
		}
	}
	return upright
}
