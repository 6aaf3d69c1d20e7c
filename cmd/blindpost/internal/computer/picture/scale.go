package picture

import (
	"image"
	"image/draw"
	"math"
)

// maxSentSide is the longest side of a picture that a phone gets, in pixels.
const maxSentSide = 16_384

// sizeWithin returns the largest size of the same shape that has at most so many pixels. It never enlarges.
func sizeWithin(size image.Point, pixels int) image.Point {
	width, height := float64(size.X), float64(size.Y)
	return scaledBy(size, min(1, math.Sqrt(float64(pixels)/(width*height)), maxSentSide/max(width, height)))
}

func scaledBy(size image.Point, factor float64) image.Point {
	return image.Pt(max(1, int(float64(size.X)*factor)), max(1, int(float64(size.Y)*factor)))
}

// scale returns a copy that is no larger than the original. Each pixel is the average of the area that it covers, so
// thin lines stay visible. It holds one row at a time, while the kernels of x/image/draw hold an intermediate image of
// 32 bytes a pixel.
//
// The weights are whole numbers. Along one axis, an original pixel counts as many units as the copy has pixels, and a
// pixel of the copy as many as the original has.
func scale(original image.Image, size image.Point) *image.RGBA {
	scaled := image.NewRGBA(image.Rectangle{Max: size})
	from := original.Bounds().Size()
	if from == size {
		draw.Draw(scaled, scaled.Rect, original, image.Point{}, draw.Src)
		return scaled
	}
	row := image.NewRGBA(image.Rect(0, 0, from.X, 1))
	sums := make([]uint32, len(row.Pix))
	nextRow := 0
	unused := 0 // units of the current row
	// For each row of the copy, add up the original rows that it covers, weighted by their overlap. narrowRow then does
	// the same for the columns.
	for y := range size.Y {
		clear(sums)
		for needed := from.Y; needed > 0; {
			if unused == 0 {
				draw.Draw(row, row.Rect, original, image.Pt(0, nextRow), draw.Src)
				nextRow++
				unused = size.Y
			}
			weight := min(needed, unused)
			addRow(sums, row.Pix, uint32(weight))
			needed -= weight
			unused -= weight
		}
		narrowRow(scaled.Pix[y*scaled.Stride:][:scaled.Stride], sums, from)
	}
	return scaled
}

func addRow(sums []uint32, row []byte, weight uint32) {
	for ; len(row) >= 4 && len(sums) >= 4; row, sums = row[4:], sums[4:] {
		sums[0] += uint32(row[0]) * weight
		sums[1] += uint32(row[1]) * weight
		sums[2] += uint32(row[2]) * weight
		sums[3] += uint32(row[3]) * weight
	}
}

// narrowRow fills a row of the copy from the weighted sums of the columns of an original of the size from.
func narrowRow(row []byte, sums []uint32, from image.Point) {
	width := len(row) / 4
	share := 1 / (float64(from.X) * float64(from.Y))
	unused := width // units of the current column
	for ; len(row) >= 4; row = row[4:] {
		var r, g, b, a int64
		for needed := from.X; needed > 0; {
			if unused == 0 {
				sums = sums[4:]
				unused = width
			}
			weight := min(needed, unused)
			column := sums[:4]
			r += int64(column[0]) * int64(weight)
			g += int64(column[1]) * int64(weight)
			b += int64(column[2]) * int64(weight)
			a += int64(column[3]) * int64(weight)
			needed -= weight
			unused -= weight
		}
		row[0] = byte(float64(r)*share + 0.5)
		row[1] = byte(float64(g)*share + 0.5)
		row[2] = byte(float64(b)*share + 0.5)
		row[3] = byte(float64(a)*share + 0.5)
	}
}
