package ask

import (
	"strings"
	"testing"
)

func TestACommandCannotReadTheSecretFromRun(t *testing.T) {
	t.Parallel()
	c := newComputer(t)
	app := c.pair("phone")
	secret := c.export()
	p := c.runner("BLINDPOST_SECRET="+secret).start("run", "sh", "-c", "cat /proc/$PPID/environ /proc/self/environ | tr -d '\\0'").Ends(0)
	if got := p.Stdout.String(); strings.Contains(got, secret[:30]) || !strings.Contains(got, "TMPDIR=") {
		t.Error("the command has read the secret, or no environment at all")
	}
	wantReport(t, app, `|Done: sh|.*`)
}
