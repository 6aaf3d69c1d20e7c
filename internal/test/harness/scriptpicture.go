package harness

import (
	"os"
	"path/filepath"
	"strconv"

	"blindpost/internal/test/util/picturetest"
)

// picture implements the script command "picture FILE WIDTH HEIGHT", which generates an image file.
func (w *world) picture(args []string) {
	width, err := strconv.Atoi(args[1])
	check(w, err)
	height, err := strconv.Atoi(args[2])
	check(w, err)
	var file []byte
	switch filepath.Ext(args[0]) {
	case ".jpg":
		file = picturetest.JPEG(picturetest.Photo(width, height))
	case ".png":
		file = picturetest.PNG(picturetest.Screenshot(width, height))
	case ".apng":
		file = picturetest.Animated(picturetest.PNG(picturetest.Screenshot(width, height)))
	default:
		w.Fatalf("the name of a picture must end in .jpg, .png or .apng")
	}
	check(w, os.WriteFile(w.ts.MkAbs(args[0]), file, 0o600))
}
