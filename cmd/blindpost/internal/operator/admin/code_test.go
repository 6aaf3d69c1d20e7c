package admin

import (
	"encoding/json"
	"strings"
	"testing"

	"blindpost/shared/relay/admin"
)

// wantCode checks that a command with --json fails, and prints nothing but a failure with this code.
func (r *testRelay) wantCode(want admin.Code, args ...string) {
	r.t.Helper()
	status, out, said := runAdmin(strings.NewReader(""), append(args, "--json", "--data-dir", r.folder)...)
	var got admin.Failure
	if err := json.Unmarshal([]byte(out), &got); err != nil || status != 1 || got.Code != want || got.Text == "" || said == "" {
		r.t.Errorf("%q = status %d and\n%s%swant 1, the code %s, and a message for people", args, status, out, said, want)
	}
}

func TestAFailurePrintsItsCode(t *testing.T) {
	connected, waiting, inSetting := skaldID("ab1"), skaldID("ab2"), skaldID("cd")
	r := startRelay(t, nil, "admission=ask", "admitted="+inSetting)
	r.group(connected)
	r.want(0, "done", "admit", waiting)

	r.wantCode(admin.CodeUnknownID, "show", skaldID("ef"))
	r.wantCode(admin.CodeUnknownID, "forget", "a label that is gone", "--yes")
	r.wantCode(admin.CodeUnknownID, "suspend", skaldID("ef")+"\u200b")
	r.wantCode(admin.CodeUnknownPeer, "revoke", connected, "00000000", "--yes")
	r.wantCode(admin.CodeAmbiguous, "suspend", "skald/ab")
	r.wantCode(admin.CodeInvalid, "admit", "nobody")
	r.wantCode(admin.CodeInvalid, "admit", waiting, "--label", strings.Repeat("x", admin.MaxLabel+1))
	r.wantCode(admin.CodeInvalid, "quota", "--set", "members=many")
	r.wantCode(admin.CodeInvalid, "forget", "ab100000", "--yes")
	r.wantCode(admin.CodeNotApplicable, "purge", waiting, "--yes")
	r.wantCode(admin.CodeNotApplicable, "forget", inSetting, "--yes")
	r.wantCode(admin.CodeNotApplicable, "reload")
	r.stop()
	r.wantCode(admin.CodeFailed, "list")
}

// A program that gives a list of ids parses each line of the output.
func TestTheFailureOfAWholeListIsOneLine(t *testing.T) {
	status, out, _ := runAdmin(strings.NewReader(skaldID("ab")), "admit", "-", "--json", "--data-dir", t.TempDir())
	line, rest, _ := strings.Cut(out, "\n")
	var got admin.Failure
	if err := json.Unmarshal([]byte(line), &got); err != nil || status != 1 || got.Code != admin.CodeFailed || rest != "" {
		t.Errorf("admit - without a relay = status %d and %q, want 1 and one line with the code failed", status, out)
	}
}
