package doctor

import (
	"regexp"
	"strings"
	"testing"
)

func TestAdvisedCommandStaysOneCommand(t *testing.T) {
	const update = "aws dynamodb update-table --table-name Blindpost-Table-0123456789 --deletion-protection-enabled"
	continuation := regexp.MustCompile(` \\\n +`)
	for _, command := range []string{update, update + " --profile 'my --work'"} {
		var out strings.Builder
		printCheck(&out, failed(command, "its protection is off"), 80)
		if joined := continuation.ReplaceAllString(out.String(), " "); !strings.Contains(joined, command+"\n") {
			t.Errorf("printCheck prints\n%swant lines that a shell joins to %q", &out, command)
		}
	}
}
