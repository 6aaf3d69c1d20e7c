//go:build unix

package ask

import (
	"syscall"
	"testing"

	"blindpost/internal/card"
	"blindpost/internal/inbox/inboxtest"
)

var plainYes = card.Response{Yes: true}

func (a *webApp) awaitOutcome(id, want string) {
	a.t.Helper()
	eventually(a.t, "the outcome "+want, func() bool { return a.state.Outcome(id) == want })
}

func TestApprovals(t *testing.T) {
	t.Parallel()
	c := computerAt(t, unlimitedRelay(t))
	ann := c.pairAppWith("ann", inboxtest.GuardFeatures)
	bob := c.pairAppWith("bob", inboxtest.GuardFeatures)
	c.pairApp("old")

	ask := c.start("ask", "--json", "--approvals", "2", "--phone", "ann", "--phone", "bob", "Deploy?")
	first := ann.respond(ann.request("Deploy?"), plainYes)
	ann.wantOutcome(first, "counted")
	ann.wantOutcome(ann.respond(ann.request("Deploy?"), plainYes), "counted")
	bob.wantOutcome(bob.respond(bob.request("Deploy?"), plainYes), "taken")
	ask.ends(0, `{"status":"approved","phone":"bob","approved_by":["ann","bob"]`)
	ann.awaitOutcome(first, "taken")

	run := c.start("run", "--ask", "--approvals", "2", "--", "echo", "ran")
	first = ann.respond(ann.request("Run echo"), plainYes)
	ann.wantOutcome(first, "counted")
	bob.respond(bob.request("Run echo"), card.Response{Text: "not today"})
	run.ends(125, "rejected on bob: not today", "the app on old cannot show").wantStdout("")
	ann.awaitOutcome(first, "overruled")

	t.Log("A yes to the card of a killed process does not count for the next card.")
	ask = c.start("ask", "--approvals", "2", "Restart?")
	before := ann.request("Restart?")
	ann.wantOutcome(ann.respond(before, plainYes), "counted")
	if err := syscall.Kill(c.daemon(), syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	eventually(t, "a new card", func() bool { return bob.request("Restart?").ID != before.ID && ann.request("Restart?").ID != before.ID })
	bob.wantOutcome(bob.respond(bob.request("Restart?"), plainYes), "counted")
	ann.respond(ann.request("Restart?"), plainYes)
	ask.ends(0, "approved on ann, bob")

	c.start("ask", "--approvals", "3", "x").ends(4, "needs 3 approvals, and can get only 2", "old needs the current web app")
	c.start("ask", "--json", "--approvals", "4", "x").ends(2, `"status":"misuse"`, "would go to only 3")
	c.start("ask", "--approvals", "2", "--phone", "ann", "--phone", "ann", "x").ends(2, "would go to only 1")
	c.start("ask", "--approvals", "2", "--text", "x").ends(2, "must not be combined")
	c.start("ask", "--approvals", "", "x").ends(2, "at least 1")
	c.start("ask", "--approvals", "0", "x").ends(2, "at least 1")
	c.start("run", "--approvals", "2", "true").ends(125, "must be combined with --ask")
}
