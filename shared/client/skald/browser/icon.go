package browser

import (
	"bytes"
	"encoding/base64"
	"image"
	"image/color"
	"image/png"
	"math"
	"sync"
)

// touchIcon is page/icon.svg as a PNG in a data URL. iOS takes no SVG for the Home Screen, and this
// way the app has only text files. iOS rounds the corners itself.
var touchIcon = sync.OnceValue(func() string {
	const size, scale = 180, 180.0 / 40 // pixels, and pixels for each unit of the SVG
	strokes := [][4]float64{{8, 12, 32, 12}, {32, 12, 32, 29}, {32, 29, 8, 29}, {8, 29, 8, 12}, {8, 12, 20, 22}, {20, 22, 32, 12}}
	icon := image.NewRGBA(image.Rect(0, 0, size, size))
	for i := range size * size {
		x, y := (float64(i%size)+0.5)/scale, (float64(i/size)+0.5)/scale
		toStroke := math.Inf(1)
		for _, s := range strokes {
			dx, dy := s[2]-s[0], s[3]-s[1]
			along := min(max(((x-s[0])*dx+(y-s[1])*dy)/(dx*dx+dy*dy), 0), 1)
			toStroke = min(toStroke, math.Hypot(x-s[0]-along*dx, y-s[1]-along*dy))
		}
		c := blend(color.RGBA{0x17, 0x60, 0x5b, 0xff}, color.RGBA{0xff, 0xff, 0xff, 0xff}, (1-toStroke)*scale)
		icon.SetRGBA(i%size, i/size, blend(c, color.RGBA{0xf0, 0xb3, 0x5a, 0xff}, (3.5-math.Hypot(x-20, y-22))*scale))
	}
	var file bytes.Buffer
	_ = png.Encode(&file, icon) // a buffer takes everything
	return "data:image/png;base64," + base64.StdEncoding.EncodeToString(file.Bytes())
})

// blend antialiases a pixel whose centre is depth pixels inside a shape.
func blend(ground, shape color.RGBA, depth float64) color.RGBA {
	cover := min(max(depth+0.5, 0), 1)
	mix := func(a, b uint8) uint8 { return uint8(float64(a) + (float64(b)-float64(a))*cover) }
	return color.RGBA{mix(ground.R, shape.R), mix(ground.G, shape.G), mix(ground.B, shape.B), 0xff}
}
