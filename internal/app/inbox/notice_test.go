package inbox

import (
	"strings"
	"testing"
)

func TestANoticeSendsNobodyToAComputerWhereNothingWaits(t *testing.T) {
	prompt := &target{call: &Call{request: &request{confirm: true}}}
	script := &target{call: &Call{request: &request{}}}
	for _, tt := range []struct {
		name    string
		targets []*target
		want    bool
	}{
		{"a coding agent's prompt", []*target{prompt}, true},
		{"a script's request", []*target{script}, false},
		{"both", []*target{prompt, script}, false},
	} {
		body := new(Machine).notice(&phone{}, tt.targets).Body
		if strings.Contains(body, "at the computer") != tt.want {
			t.Errorf("the notice for %s is %q, want a mention of the computer: %v", tt.name, body, tt.want)
		}
	}
}
