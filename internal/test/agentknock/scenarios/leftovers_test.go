package scenarios

import (
	"slices"
	"strings"
	"testing"
	"time"

	knockpeer "blindpost/shared/client/agentknock"
)

// This test lists which items remain, and for how long, after a device and its client disconnect.
func TestAgentknockWhatStaysOfAHousehold(t *testing.T) {
	withPairedRelay(t, func(t *testing.T, env *pairedRelay) {
		c := env.dialClient()
		deviceConn := env.dialDevice()
		settled, waiting := env.newExchange(), env.newExchange()
		c.send(settled.message(knockpeer.Request))
		c.want(settled.ack(knockpeer.Request))
		deviceConn.want(settled.message(knockpeer.Request))
		deviceConn.send(settled.ack(knockpeer.Request), settled.message(knockpeer.Response))
		deviceConn.want(settled.ack(knockpeer.Response))
		c.want(settled.receipt(knockpeer.Request), settled.message(knockpeer.Response))
		c.send(settled.ack(knockpeer.Response), settled.message(knockpeer.Completion))
		c.want(settled.ack(knockpeer.Completion))
		deviceConn.want(settled.receipt(knockpeer.Response), settled.message(knockpeer.Completion))
		deviceConn.send(settled.ack(knockpeer.Completion))
		c.want(settled.receipt(knockpeer.Completion))
		deviceConn.conn.Close()
		env.Settle()
		c.send(waiting.message(knockpeer.Request))
		c.want(waiting.ack(knockpeer.Request))
		c.conn.Close()
		env.Settle()
		began := time.Now()

		// These items stay as long as the device: its group, address, client and counters, and the
		// "due" marker that schedules the group's cleanup. Each stage lists the additional items.
		const device = "g/agentknock/DEVICE m/device, g/agentknock/DEVICE x/root, aka/ADDRESS a, ak/DEVICE c/CLIENT, ak/DEVICE n, due"
		for _, stage := range []struct {
			after time.Duration
			what  string
		}{
			// The pairing attempt (akp/), all exchanges (e/), and the waiting one's index entry (o/)
			// and payload (p/).
			{2 * time.Minute, ", akp/CLIENT a, ak/DEVICE e/CLIENT, ak/DEVICE e/SETTLED, ak/DEVICE e/WAITING, ak/DEVICE o/, ak/DEVICE p/WAITING/request"},
			{knockLimits.PairingTTL + 2*time.Minute, ", ak/DEVICE e/CLIENT, ak/DEVICE e/SETTLED, ak/DEVICE e/WAITING, ak/DEVICE o/, ak/DEVICE p/WAITING/request"},
			// Finished exchanges are deleted. Of the waiting one, only the record of its expiry
			// remains.
			{knockLimits.ExchangeTTL + 2*time.Minute, ", ak/DEVICE e/WAITING"},
			{knockLimits.ExchangeTTL + knockLimits.RecoveryTTL + 2*time.Minute, ""},
		} {
			env.Sleep(stage.after - time.Since(began))
			if n := env.Node.Memory().Len(); n != 0 {
				t.Errorf("after %v %d items are in memory, want none", stage.after, n)
			}
			want := strings.Split(device+stage.what, ", ")
			slices.Sort(want)
			if got := env.storedKeys(settled, waiting); !slices.Equal(got, want) {
				t.Errorf("after %v there is %q, want %q", stage.after, got, want)
			}
		}
		env.must(env.device.Delete(t.Context()))
		env.Sleep(2 * time.Minute)
		if got := env.storedKeys(settled, waiting); !slices.Equal(got, []string{"due"}) {
			t.Errorf("after the deletion the database holds %q, want only the due marker", got)
		}
		env.Sleep(24 * time.Hour)
		if got := env.storedKeys(settled, waiting); len(got) != 0 {
			t.Errorf("a day after the deletion the database holds %q, want nothing", got)
		}
	})
}

// storedKeys lists what is in the database, with placeholders for random ids. It restarts the relay.
func (env *pairedRelay) storedKeys(settled, waiting *testExchange) []string {
	env.T.Helper()
	env.Shutdown(0)
	defer env.Open()
	var out []string
	for _, key := range env.Stored() {
		partition, sort, _ := strings.Cut(key, " ")
		if strings.HasPrefix(partition, "ak/") {
			partition = partition[:strings.LastIndex(partition, "/")] // the generation of the device
		}
		switch {
		case partition == "due":
			sort = ""
		case strings.HasPrefix(sort, "o/"):
			sort = "o/"
		}
		out = append(out, strings.TrimSpace(strings.NewReplacer(
			env.device.ID, "DEVICE", env.client.ID, "CLIENT", env.address, "ADDRESS", settled.id, "SETTLED", waiting.id, "WAITING",
		).Replace(partition+" "+sort)))
	}
	slices.Sort(out)
	return out
}
