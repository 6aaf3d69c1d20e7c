package cli

import (
	"strings"
	"testing"
)

func TestPathFlagsAreExpanded(t *testing.T) {
	t.Setenv("HOME", "/home/ana")
	f := NewFlags("test")
	file, folder, text := f.String("state", "", "`file` to use"), f.String("dir", "", "a `folder`"), f.String("name", "", "`name`")
	if err := ParseArgs(f, []string{"--state=~/s.json", "--dir=~", "--name=~/x"}); err != nil || *file != "/home/ana/s.json" || *folder != "/home/ana" || *text != "~/x" {
		t.Errorf("%q, %q, %q: %v", *file, *folder, *text, err)
	}
	if err := ParseArgs(f, []string{"--state=$HOME/s.json"}); err == nil || !strings.HasPrefix(err.Error(), "--state: variables") {
		t.Error(err)
	}
}
