//go:build unix

package ask

import (
	"os"
	"strings"
	"testing"

	"blindpost/internal/card"
	"blindpost/internal/inbox/inboxtest"
	"blindpost/internal/passkey/passkeytest"
	"blindpost/shared/client/skald"
)

// nameApp stores an address of the app that can have passkeys. Nothing connects to it.
func (c *computer) nameApp() {
	c.start("pair", "--connect-only", "--app-url", "https://app.example/").ends(0)
}

// enrol runs add-passkey until it has shown the digits, and returns it with the id of the phone's answer.
func (c *computer) enrol(a *webApp, key passkeytest.Authenticator) (*process, string) {
	c.t.Helper()
	add := c.start("phones", "add-passkey", a.name)
	r := a.request("Add a passkey?")
	answer := r.Enrolled(key.Create(r.Challenge(plainYes)))
	id := a.send(skald.Kind(answer.Kind), answer.Body)
	add.prints(key.Key().Digits() + `\s+Are they the same`)
	eventually(c.t, "the end of the card", func() bool { return a.state.Ended(r.ID) != "" })
	return add, id
}

func (c *computer) addPasskey(a *webApp) passkeytest.Authenticator {
	c.t.Helper()
	key := passkeytest.New()
	add, id := c.enrol(a, key)
	add.enter("y")
	add.ends(0, "https://app.example", "Added the passkey of "+a.name)
	a.wantOutcome(id, "taken")
	return key
}

func (a *webApp) sign(title string, key passkeytest.Authenticator) string {
	r := a.request(title)
	answer := r.Signed(key.Get(r.Challenge(plainYes)))
	return a.send(skald.Kind(answer.Kind), answer.Body)
}

func TestVerify(t *testing.T) {
	t.Parallel()
	c := computerAt(t, unlimitedRelay(t))
	ann := c.pairAppWith("ann", inboxtest.GuardFeatures)
	bob := c.pairAppWith("bob", inboxtest.GuardFeatures)
	c.start("ask", "--verify", "x").ends(4, "no phone can approve", "ann has no passkey", "needs a host name")
	c.start("ask", "--verify", "--choice", "a", "--choice", "b", "x").ends(2, "must not be combined")
	c.start("run", "--verify", "true").ends(125, "must be combined with --ask")
	c.start("phones", "add-passkey", "ann").ends(1, "the app is at 127.0.0.1", "needs a host name")
	c.nameApp()
	c.start("phones", "add-passkey", "nobody").ends(1, `no phone is called "nobody"`).wantStdout("")
	annsKey := c.addPasskey(ann)
	c.start("phones").ends(0, "PASSKEY", "none")
	c.start("phones", "--json").ends(0, `"passkey":{"origin":"https://app.example","added_at":"`)

	t.Log("The passkey outlasts the process, and only it makes a yes.")
	c.stopDaemon()
	run := c.start("run", "--ask", "--verify", "--", "echo", "ran")
	ann.wantOutcome(ann.respond(ann.request("Run echo"), plainYes), "refused")
	bob.wantOutcome(bob.sign("Run echo", annsKey), "refused")
	ann.wantOutcome(ann.sign("Run echo", annsKey), "taken")
	run.ends(0, "bob has no passkey, so it can only reject", "a yes from ann was refused: it has no signature").wantStdout("ran\n")
	ask := c.start("ask", "--verify", "Delete?")
	bob.respond(bob.request("Delete?"), card.Response{})
	ask.ends(1)

	t.Log("Each phone needs a passkey of its own.")
	c.start("ask", "--verify", "--approvals", "2", "x").ends(4, "phones add-passkey bob")
	add, id := c.enrol(bob, annsKey)
	add.enter("y")
	add.ends(1, "this is the passkey of ann")
	bob.wantOutcome(id, "late")
	bobsKey := c.addPasskey(bob)
	ask = c.start("ask", "--verify", "--approvals", "2", "Both?")
	ann.wantOutcome(ann.sign("Both?", annsKey), "counted")
	bob.sign("Both?", bobsKey)
	ask.ends(0, "approved on ann, bob")

	t.Log("Without a yes at the computer, the old passkey stays.")
	newKey := passkeytest.New()
	add, id = c.enrol(ann, newKey)
	add.input("").ends(1, "This replaces the passkey", "not confirmed")
	ann.wantOutcome(id, "late")
	ask = c.start("ask", "--verify", "Still?")
	ann.wantOutcome(ann.sign("Still?", newKey), "refused")
	ann.sign("Still?", annsKey)
	ask.ends(0)

	c.start("phones", "remove-passkey", "ann").ends(0, "Removed the passkey of ann.")
	c.start("phones", "remove-passkey", "ann").ends(1, "ann has no passkey")
	c.start("ask", "--verify", "--phone", "ann", "x").ends(4, "ann has no passkey")
	c.start("phones", "remove", "bob").ends(0)
	if conf := string(must(os.ReadFile(c.state() + ".conf"))); strings.Contains(conf, "public_key") {
		t.Errorf("the passkey of a removed phone stays in %s", conf)
	}
}

func TestVerifyWithAnExportedSecret(t *testing.T) {
	t.Parallel()
	owner := computerAt(t, unlimitedRelay(t))
	ann := owner.pairAppWith("ann", inboxtest.GuardFeatures)
	owner.nameApp()
	key := owner.addPasskey(ann)
	owner.stopDaemon()
	// With another home, the owner's state is not the default one, and so can be exported.
	job := computerAt(t, owner.relay)
	export := job.start("export", "--state", owner.state()).ends(0)
	job = job.with("BLINDPOST_SECRET="+export.stdout.String(), "TMPDIR="+t.TempDir())
	t.Cleanup(job.stopDaemon)

	ask := job.start("ask", "--verify", "Deploy?")
	ann.wantOutcome(ann.respond(ann.request("Deploy?"), plainYes), "refused")
	ann.sign("Deploy?", key)
	ask.ends(0)
	job.start("phones", "add-passkey", "ann").ends(1, "cannot be changed here")
	job.start("phones", "remove-passkey", "ann").ends(1, "cannot be changed here")
}
