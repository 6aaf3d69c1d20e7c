//go:build judges

package upgrade

import (
	"os"
	"strings"
	"testing"
)

// `aws status`, `aws release` and `aws verify` of the last two releases work on this tree's stack. The scenario is in
// package deploytest, which has the emulator of AWS and a network of its own. It is not parallel, because `verify` has
// limits in real time.
func TestCompatOperator(t *testing.T) {
	var binaries []string
	for _, r := range releases[len(releases)-2:] {
		binaries = append(binaries, r.checkout(t).binary(t))
	}
	older := strings.Join(binaries, string(os.PathListSeparator))
	if _, err := current.run("make", "test-older-commands", "CURRENT="+current.binary(t), "OLDER="+older); err != nil {
		t.Error(err)
	}
}
