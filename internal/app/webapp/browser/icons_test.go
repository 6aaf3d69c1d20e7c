package browser

import (
	"encoding/json"
	"fmt"
	"image/png"
	"testing"
)

func TestIconsArePNGOfTheStatedSize(t *testing.T) {
	app := App(AppOptions{})
	var manifest struct{ Icons []struct{ Src, Sizes string } }
	if err := json.Unmarshal(fetch(app, "GET", AppPath+"manifest.json", "").Body.Bytes(), &manifest); err != nil || len(manifest.Icons) == 0 {
		t.Fatalf("the manifest has no icons: %v", err)
	}
	sizes := map[string]string{"icon-180.png": "180x180", "badge.png": "96x96"}
	for _, icon := range manifest.Icons {
		sizes[icon.Src] = icon.Sizes
	}
	for name, want := range sizes {
		w := fetch(app, "GET", AppPath+name, "")
		picture, err := png.Decode(w.Body)
		if err != nil || w.Header().Get("Content-Type") != "image/png" {
			t.Fatalf("%s is %s: %v, want a valid image/png", name, w.Header().Get("Content-Type"), err)
		}
		if got := fmt.Sprintf("%dx%d", picture.Bounds().Dx(), picture.Bounds().Dy()); got != want {
			t.Errorf("%s is %s, want %s", name, got, want)
		}
		// iOS fills what is transparent with black, and Android draws a badge from its transparency alone.
		if _, _, _, alpha := picture.At(0, 0).RGBA(); (alpha == 0) != (name == "badge.png") {
			t.Errorf("the corner of %s has the alpha %d, want 0 for the badge only", name, alpha)
		}
	}
}
