package harness

import (
	"os"
	"strings"
)

// UnsetVariables removes Blindpost's variables from this process. A TestMain calls it, so that what a developer has
// exported, such as BLINDPOST_HOOK=off or a real secret, does not reach the commands under test.
func UnsetVariables() {
	for _, variable := range os.Environ() {
		name, _, _ := strings.Cut(variable, "=")
		if strings.HasPrefix(name, "BLINDPOST_") {
			_ = os.Unsetenv(name) // it fails only for an invalid name
		}
	}
}
