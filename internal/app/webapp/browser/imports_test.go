package browser

import (
	"io/fs"
	"path"
	"slices"
	"strings"
	"testing"

	"blindpost/internal/app/webapp"
)

// layers lists the folders of the app. A module may import from its own folder and from those before it.
var layers = []string{
	".", "app/text", "app/record", "app/platform", "app/notifications", "app/cards", "app/computer", "app/screens", "app",
}

func layerOf(module string) int {
	if module == workerModule {
		return slices.Index(layers, "app/notifications") // the service worker has no DOM, so it must not import the layers that draw
	}
	return slices.Index(layers, path.Dir(module))
}

func TestImportsPointOneWay(t *testing.T) {
	imports := 0
	err := fs.WalkDir(webapp.Files, "page", func(file string, _ fs.DirEntry, err error) error {
		if err != nil || path.Ext(file) != ".js" {
			return err
		}
		module := strings.TrimPrefix(file, "page/")
		if layerOf(module) < 0 {
			t.Errorf("the folder of %s must be listed in layers", module)
		}
		source, err := webapp.Files.ReadFile(file)
		for _, line := range codeLines(string(source)) {
			match := importStatement.FindStringSubmatch(line)
			if match == nil {
				continue
			}
			imports++
			target := path.Join(path.Dir(module), match[2]+match[3])
			if layerOf(target) > layerOf(module) {
				t.Errorf("%s must not import %s, which is in a higher layer", module, target)
			}
		}
		return err
	})
	if err != nil || imports == 0 {
		t.Fatalf("found %d imports: %v, want at least one", imports, err)
	}
}
