package picture

import (
	"image"
	"image/color"
	"slices"
)

// The shades of grey that can be behind a transparent picture.
const (
	lightBackground  = 0xff
	middleBackground = 0x90
	darkBackground   = 0x18
)

// flatten makes a picture opaque, so that it looks the same in both of the app's themes.
func flatten(picture *image.RGBA) {
	if picture.Opaque() {
		return
	}
	background := backgroundFor(picture)
	for pixel := range slices.Chunk(picture.Pix, 4) {
		behind := byte(background * int(0xff-pixel[3]) / 0xff) // the colours are premultiplied by alpha
		pixel[0] += behind
		pixel[1] += behind
		pixel[2] += behind
		pixel[3] = 0xff
	}
}

// backgroundFor returns a shade against which the picture's lines and letters can be seen. Only the pixels next to a
// more transparent one count, because a filled area hides the background.
func backgroundFor(picture *image.RGBA) int {
	const darkBelow, lightAbove, negligible = 0x60, 0xc0, 50
	// Add up the dark and the light pixels on edges, weighted by the step in opacity. One kind is ignored if it has at
	// most a fiftieth of the other's weight.
	var dark, light int64
	for y := range picture.Rect.Dy() {
		for x := range picture.Rect.Dx() {
			pixel := picture.RGBAAt(x, y)
			edge := int64(pixel.A) - int64(min(picture.RGBAAt(x-1, y).A, picture.RGBAAt(x, y-1).A))
			if edge <= 0 {
				continue
			}
			premultiplied, _, _ := color.RGBToYCbCr(pixel.R, pixel.G, pixel.B)
			switch luma := int(premultiplied) * 0xff / int(pixel.A); {
			case luma < darkBelow:
				dark += edge
			case luma > lightAbove:
				light += edge
			}
		}
	}
	switch {
	case light <= dark/negligible:
		return lightBackground
	case dark <= light/negligible:
		return darkBackground
	}
	return middleBackground
}
