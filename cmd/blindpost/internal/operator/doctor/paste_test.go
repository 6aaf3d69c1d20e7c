package doctor

import (
	"strings"
	"testing"
)

func TestAdvisedCommandStaysOnOneLine(t *testing.T) {
	const command = "aws dynamodb update-table --table-name Blindpost-Table-0123456789 --deletion-protection-enabled"
	var out strings.Builder
	printCheck(&out, failed(command, "its protection is off"), 80)
	if !strings.Contains(out.String(), "\n"+command+"\n") {
		t.Errorf("printCheck prints\n%swant %q on a line of its own", &out, command)
	}
}
