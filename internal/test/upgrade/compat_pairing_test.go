//go:build long

package upgrade

import (
	"fmt"
	"testing"

	"blindpost/internal/test/harness"
)

// After a reconnect, a released agent sends a list of authorised clients that omits those whom its user has
// not yet accepted. Today's relay must keep these pending, so that the user can still accept them.
func TestCompatPairingWhileTheAgentReconnects(t *testing.T) {
	old, now := binaries(t, newest)
	s := newSite(t)
	wantNone(t, breaksOf(t, func(t testing.TB) {
		s.serve(t, now)
		a := startChat(t, s, old, "agent", t.TempDir())
		dirs := []string{t.TempDir(), t.TempDir()}
		var phones []*harness.Process
		for i, dir := range dirs {
			if i > 0 {
				a.Enter("/pair")
			}
			phones = append(phones, startChat(t, s, now, "client", dir, "--pair", a.Line(`{"v":1,`)))
			a.Line(fmt.Sprintf("Client %d wants in", i+1))
			phones[i].Line("  digits  ")
		}
		for range phones { // the yes to the first makes a list that omits the second
			s.serve(t, now)
			a.Line("Connected again.")
			a.Enter("y")
			a.Line(") is in.")
		}
		for i, p := range phones {
			quit(p) // it would find out only at its next attempt, after seconds
			startChat(t, s, now, "client", dirs[i]).Line("Connected.")
		}
	}))
}

// A release's `blindpost pair` must still pair the phone if today's relay restarts twice during the prompt.
func TestCompatPairingWhileTheComputerReconnects(t *testing.T) {
	old, now := binaries(t, newest)
	wantNone(t, computerBreaks(t, now, old, func(c *computer) {
		pair := c.start("pair", "--name", "pocket", "--relay", "wss://"+c.site.address+"/v1/ws", "--ca", c.site.cert.Cert)
		p := c.newPhone(harness.PhoneOptions{})
		p.Scan(pair)
		pair.Line("y or n?")
		for range 2 {
			c.site.serve(c, now)
			c.site.relay.Line(`"role":"agent"`)
		}
		pair.Enter("y")
		// The computer may not have read its AuthOk yet. Then it says so, and declares the phone a moment later.
		pair.Wait()
		p.Wake()
	}))
}
