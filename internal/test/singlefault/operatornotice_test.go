//go:build aws

package singlefault

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"blindpost/internal/test/emulator/inprocess"
	"blindpost/shared/lambda/wiring"
	"blindpost/shared/relay/core"
	"blindpost/shared/table"
)

var operatorScenarios = []scenario{
	{name: "operator-notice", run: operatorNotice},
	{name: "operator-notice-outage", run: operatorNoticeInAnOutage},
}

func TestDefaultStackPushesAnOperatorsNotice(t *testing.T) {
	testScenarios(t, inprocess.Options{IdleLife: warm}, operatorScenarios)
}

func TestOtherStacksPushAnOperatorsNotice(t *testing.T) {
	testScenarios(t, inprocess.Options{JobsQueue: true}, operatorScenarios)
}

// customerWithBrowser returns the id of a device that is off, and whose browser has asked for notices.
func (c *cloud) customerWithBrowser() string {
	h := c.householdWithBrowser()
	h.stopComputer()
	c.settle()
	id := "skald/" + h.computer.Identity().Namespace().Hex()
	asked := core.MemberChange{Attrs: map[string]table.Value{"notices": table.Number(1)}} // the Go library cannot ask
	_, err := c.stack.Table.Write(c.ctx, core.UpdateOp(id, h.phone.Identity().PublicKey().Hex(), asked, table.IfExists()))
	c.must(err)
	return id
}

// notify sends the same notice each time, and reports whether Control says that it was pushed.
func (c *cloud) notify(id string) bool {
	request, err := json.Marshal(map[string]any{"do": "notify", "ids": []string{id}, "notice": map[string]string{"id": "1", "text": private}})
	c.must(err)
	var reply []byte
	c.retry(func() error {
		reply, err = c.stack.Invoke(wiring.Control, request)
		return err
	})
	isPushed := strings.Contains(string(reply), `"count":1,"pending":0`)
	if isPushed && c.webPush.rings.Load() == 0 || !isPushed && !strings.Contains(string(reply), `"count":0,"pending":1`) {
		c.Errorf("notify = %s after %d rings, want a phone that has rung or is pending", reply, c.webPush.rings.Load())
	}
	return isPushed
}

// mostRings is 2 for a fault that hides from the relay that a push was accepted, and otherwise 1.
func (c *cloud) mostRings() int64 {
	kind, f := c.faults.at.kind, c.faults.fault
	isOfControl := strings.HasPrefix(kind, string(wiring.Control))
	losesPushAnswer := f == losesAnswer && strings.HasSuffix(kind, "-WebPush")
	losesOutcome := (f == kills || f == hangs) && strings.HasSuffix(kind, "-PutItem") && !isOfControl
	if losesPushAnswer || losesOutcome {
		return 2
	}
	return 1
}

// The backend asks once, and the phone rings without a repeat. Later repeats learn that.
func operatorNotice(c *cloud) {
	id := c.customerWithBrowser()
	c.faults.begin()
	c.notify(id)
	c.wantRings(90*time.Second, c.mostRings())
	c.awaitAfter(90*time.Second, "a reply that counts the phone", func() bool { return c.notify(id) })
}

// The first attempt is refused, and the relay tries again by itself.
func operatorNoticeInAnOutage(c *cloud) {
	id := c.customerWithBrowser()
	c.webPush.refusing.Store(true)
	c.faults.begin()
	c.notify(id)
	c.webPush.refusing.Store(false)
	c.wantRings(5*time.Minute, c.mostRings())
}
