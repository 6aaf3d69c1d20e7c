package failing

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"example.org/m/hang"
)

func TestFailing(t *testing.T) { failBesideEndlessSubtest(t) }

func TestVerbose(t *testing.T) { failBesideEndlessSubtest(t) }

// The failure is the last output of the package, which is when go test -json holds back its event "fail".
func failBesideEndlessSubtest(t *testing.T) {
	t.Run("passes", func(t *testing.T) { t.Log("chatter of", t.Name()) })
	begun := make(chan struct{})
	failed := make(chan struct{})
	t.Run("endless", func(t *testing.T) {
		t.Parallel()
		close(begun)
		<-failed
		hang.Forever(t)
	})
	t.Run("fails", func(t *testing.T) {
		t.Parallel()
		defer close(failed)
		<-begun
		t.Error("the reason of", t.Name())
	})
}

func TestBroken(t *testing.T) {
	t.Run("passes", func(*testing.T) { fmt.Fprintln(os.Stderr, "written directly") })
	t.Run("long", func(t *testing.T) { t.Error(strings.Repeat("x", 5000)) })
	panic("planted")
}
