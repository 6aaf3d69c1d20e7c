package harness

import (
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// CDKConfig is the content of a cdk.json.
type CDKConfig struct {
	App              string         `json:"app"`
	VersionReporting bool           `json:"versionReporting"`
	Context          map[string]any `json:"context"`
}

// CDKProject returns the cdk.json in root without the keys that users add for their own deployment, which must not
// change a test or a generated template.
func CDKProject(t testing.TB, root string) CDKConfig {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root, "cdk.json"))
	check(t, err)
	var project CDKConfig
	check(t, json.Unmarshal(text, &project))
	maps.DeleteFunc(project.Context, func(key string, _ any) bool {
		return strings.HasPrefix(key, "blindpost") || key == "@aws-cdk/core:bootstrapQualifier" || key == "@aws-cdk/core:permissionsBoundary"
	})
	return project
}
