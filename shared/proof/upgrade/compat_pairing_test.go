//go:build judges

package upgrade

import (
	"fmt"
	"testing"
)

// The lists of an agent omit the clients that a person has not decided about. That rejects none of them.
func TestCompatPairingWhileTheAgentReconnects(t *testing.T) {
	eachUpgrade(t, func(release) bool { return true }, func(t *testing.T, _ release, old, now string) {
		s := newSite(t)
		wantNone(t, breaksOf(t, func(t testing.TB) {
			check(s.serve(t, now))
			a := startChat(t, s, old, "agent", t.TempDir())
			phones := []handset{{dir: t.TempDir()}, {dir: t.TempDir()}}
			for i := range phones {
				if i > 0 {
					a.enter("/pair")
				}
				phones[i].chat = startChat(t, s, now, "client", phones[i].dir, "--pair", a.expect(`{"v":1,`))
				a.expect(fmt.Sprintf("Client %d wants in", i+1))
				phones[i].expect("  digits  ")
			}
			for range phones { // the yes to the first makes a list that omits the second
				check(s.serve(t, now))
				a.expect("Connected again.")
				a.enter("y")
				a.expect(") is in.")
			}
			for _, p := range phones {
				p.quit() // it would find out only at its next attempt, after seconds
				startChat(t, s, now, "client", p.dir).expect("Connected.")
			}
		}))
	})
}

func TestCompatPairingWhileTheComputerReconnects(t *testing.T) {
	eachUpgrade(t, asks, func(t *testing.T, _ release, old, now string) {
		wantNone(t, computerBreaks(t, now, old, func(c *computer) {
			pair := converse(c, old, c.home, append([]string{"pair", "--name", "pocket"}, c.firstPairing()...)...)
			p := handset{dir: c.TempDir()}
			p.chat = startChat(c, c.site, now, "client", p.dir, "--pair", pair.expect("https://"+c.site.address+"/app/#"))
			p.expect("  digits  ")
			pair.expect("y or n?")
			for range 2 {
				c.serve(now)
				must(c.site.relay.await(`"role":"agent"`))
			}
			pair.enter("y")
			// The computer may not have read its AuthOk yet. Then it says so, and declares the phone a moment later.
			_ = pair.wait()
			p.quit()
			c.wake(p, now).expect("Connected.")
		}))
	})
}
