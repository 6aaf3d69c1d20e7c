//go:build others && linux

package deploytest

import (
	"strings"
	"testing"
)

// lastOpenRelease is v0.16.0, the last one whose stack was open and without the brake by default.
const lastOpenRelease = "5b178a58"

// upgradeOpen keeps an open relay open by the lines that the CDK app prints, and then removes them. The computer that has
// paired at the start rings throughout.
func upgradeOpen(t *testing.T, e *emulator) {
	p := newPhone(t, e)
	u := newDeployer(t, e, p)
	u.deployFormer(e, p, "")
	status := u.aws("Blindpost")

	keys := u.runs(e, owner, plainDeploy).Ends(1).Prints(lostValues)
	status(0, "status").Shows("version v0.16.0", "access open to anybody", "brake off")
	u.pasteKeys(keys)
	u.runs(e, owner, plainDeploy).Ends(0).Lacks(appWarning)
	status(0, "status").Shows("access open to anybody", "brake off", "at the throttle of 500")
	u.ask(p, "After the upgrade?")
	newComputer(t, e).wantPairingLink(e)

	u.pasteKeys("")
	u.runs(e, owner, plainDeploy).Ends(0, "a deployment reverts")
	u.wantPrivateRelay(e, p)
}

// upgradePrivate upgrades a relay whose owner has answered "private", and has given its computer's id only with -c.
func upgradePrivate(t *testing.T, e *emulator) {
	const answer = `"blindpost:personal": true, "blindpost:brake": true,`
	p := newPhone(t, e)
	u := newDeployer(t, e, p)
	u.deployFormer(e, p, "-c blindpost:personal=true -c blindpost:brake=true -c blindpost:admitted="+u.id())

	u.pasteKeys(answer)
	keys := u.runs(e, owner, plainDeploy).Ends(1).Prints(lostValues)
	if want := `"blindpost:admitted": "` + u.id() + `",`; strings.TrimSpace(keys) != want {
		t.Errorf("the lines to paste are %q, want %s", keys, want)
	}
	u.pasteKeys(answer + keys)
	u.runs(e, owner, plainDeploy).Ends(0).Lacks(appWarning)
	u.wantPrivateRelay(e, p)
}

// lostValues matches the lines with which the CDK app stops an upgrade.
const lostValues = `(?s)would lose these values:\n(.*?)\n\s*To keep`

// deployFormer deploys lastOpenRelease with its own CDK app, and pairs the phone.
func (u *deployer) deployFormer(e *emulator, p *phone, flags string) {
	t := u.t
	e.bootstrap(t, u.computer)
	former := *u
	former.clone = unpackRelease(t, lastOpenRelease)
	// Today's cdk-nag has findings in that stack, which --ignore-errors lets pass.
	former.runs(e, owner, plainDeploy+" --ignore-errors "+flags).Ends(0)
	pair := u.start(append(strings.Fields(e.outputs(t, "Blindpost")["UsageStep1"])[1:], "--yes")...)
	p.Scan(pair)
	pair.Ends(0)
	u.ask(p, "Before the upgrade?")
}

// wantPrivateRelay checks that the relay has the brake, lets this computer log in anew, and refuses an unknown one.
func (u *deployer) wantPrivateRelay(e *emulator, p *phone) {
	u.aws("Blindpost")(0, "status").Shows("access private", "holds a flood to about 28 USD").Lacks("brake off")
	u.run(0, "daemon", "stop")
	u.ask(p, "On the private relay?")
	pairing := strings.Fields(e.outputs(u.t, "Blindpost")["PairCommand"])[1:]
	newComputer(u.t, e).run(1, pairing...).Shows("has not admitted this computer")
}
