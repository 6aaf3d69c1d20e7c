package cli

import (
	"runtime/debug"
	"testing"
)

func TestDescribeBuild(t *testing.T) {
	info := func(module string, settings ...debug.BuildSetting) *debug.BuildInfo {
		return &debug.BuildInfo{GoVersion: "go1.26", Main: debug.Module{Version: module}, Settings: settings}
	}
	revision := debug.BuildSetting{Key: "vcs.revision", Value: "0123456789abcdef0123456789abcdef01234567"}
	dirty := debug.BuildSetting{Key: "vcs.modified", Value: "true"}
	clean := debug.BuildSetting{Key: "vcs.modified", Value: "false"}
	const archived = "fedcba9876543210fedcba9876543210fedcba98"
	tests := []struct {
		name     string
		linked   Build
		info     *debug.BuildInfo
		archived string
		want     string
	}{
		{"nothing known", Build{}, nil, "$placeholder$", "devel"},
		{"only the linker", Build{Version: "v1", Revision: "abc"}, nil, "", "v1 (abc)"},
		{"go build", Build{}, info("(devel)"), "", "devel go1.26"},
		{"go install", Build{}, info("v1.2.3"), "", "v1.2.3 go1.26"},
		{"the linker wins", Build{Version: "v2", Revision: "abc"}, info("v1.2.3", revision), archived, "v2 (abc) go1.26"},
		{"clean tree", Build{Version: "v2"}, info("", revision, clean), "", "v2 (0123456789ab) go1.26"},
		{"changed tree", Build{}, info("(devel)", dirty, revision), "", "devel (0123456789ab+dirty) go1.26"},
		{"changed tree, no revision", Build{}, info("", dirty), "", "devel go1.26"},
		{"source archive", Build{}, info("(devel)"), archived, "devel (fedcba987654) go1.26"},
		{"a repository made from an archive", Build{}, info("", revision), archived, "devel (0123456789ab) go1.26"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			if got := describeBuild(tt.linked, tt.info, tt.archived).String(); got != tt.want {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		})
	}
	if b := BuildInfo(); b.Go == "" || b.Version == "" {
		t.Errorf("BuildInfo() = %+v, want a version and a Go version", b)
	}
}
