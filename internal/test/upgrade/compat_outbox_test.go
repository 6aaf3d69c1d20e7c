//go:build long

package upgrade

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"blindpost/internal/test/harness"
	"blindpost/internal/util/port"
)

// The outbox is the file in which `notify --queue` keeps notifications while the relay is down. After an
// upgrade all that a release has queued must arrive, and a rollback must lose nothing that today's binary has
// queued.
func TestCompatOutbox(t *testing.T) {
	eachUpgrade(t, sinceOutbox, func(t *testing.T, r release, old, now string) {
		wantNone(t, computerBreaks(t, now, old, func(c *computer) {
			p := c.pair(harness.PhoneOptions{})
			c.switchTo(old)
			c.site.stop(os.Kill)
			c.start("notify", "--queue", "--lines", "-").Input("Old <1>\nOld <2>\n").Ends(0)
			c.switchTo(now)
			c.start("notify", "--queue", "--lines", "-").Input("New 1\nNew 2\n").Ends(0)

			want := []string{"Old <1>", "Old <2>", "New 1", "New 2"}
			c.switchTo(old)
			if !r.isBefore("v0.6.0") { // the first release with today's format
				c.start("notify", "--queue", "Old <3>").Ends(0)
				want = append(want, "Old <3>")
				c.switchTo(now)
			} else {
				before := c.outboxFiles()
				c.start("notify", "--queue", "--timeout=100ms", "Not queued").Ends(4, "later version")
				c.switchTo(now)
				if after := c.outboxFiles(); after != before {
					c.Errorf("the release changed the outbox to\n%s\nwant it unchanged:\n%s", after, before)
				}
			}

			c.site.serve(c, now)
			p.AwaitConnection()
			c.start("phones").Ends(0)
			c.wantNotes(p, want...)

			// An emptied outbox keeps the numbers. The newest release can go on with them too.
			if r == newest {
				c.switchTo(old)
			} else {
				c.switchTo(now)
			}
			c.wantJSON(c.start("notify", "--queue", "--json", "The next"), `{"status":"queued"}`)
			if n := p.NextNote(); n.Body != "The next" || int(n.Number) != len(want)+1 {
				c.Errorf("the phone has %s, want the next notification with the number %d", n.JSON, len(want)+1)
			}
		}))
	})
}

// v0.5.0 keeps the latest part of a backlog in a second file.
func TestCompatOutboxWithAJournal(t *testing.T) {
	old, now := binaries(t, releaseOf("v0.5.0"))
	wantNone(t, computerBreaks(t, now, old, func(c *computer) {
		p := c.pair(harness.PhoneOptions{})
		c.switchTo(old)
		c.site.stop(os.Kill)
		long := strings.Repeat("x", 3000) // the journal may grow as large as the snapshot
		c.start("notify", "--queue", long).Ends(0)
		c.start("notify", "--queue", "--replace", "disk", "Replaced").Ends(0)
		c.start("notify", "--queue", "In the journal").Ends(0)
		c.start("notify", "--queue", "--replace", "disk", "Replacement").Ends(0)
		c.switchTo(now)
		snapshot, journal, _ := strings.Cut(c.outboxFiles(), ".journal: ")
		if strings.Contains(snapshot, "In the journal") || !strings.Contains(journal, "ended_notes") {
			c.Fatalf("the release has not written the journal that this test needs:\n%s", c.outboxFiles())
		}

		c.start("phones").Ends(0)
		c.switchTo(now)
		if files := c.outboxFiles(); strings.Contains(files, ".journal: ") || strings.Contains(files, ".damaged: ") {
			c.Errorf("the migration must leave no journal or damaged file, but left\n%s", files)
		}
		c.site.serve(c, now)
		p.AwaitConnection()
		c.start("phones").Ends(0)
		c.wantNotes(p, long, "In the journal", "Replacement")
	}))
}

// A bridge that runs with BLINDPOST_SECRET keeps its outbox beside its token file. That outbox must survive an
// upgrade too.
func TestCompatOutboxOfASecret(t *testing.T) {
	eachUpgrade(t, sinceOutbox, func(t *testing.T, _ release, old, now string) {
		wantNone(t, computerBreaks(t, now, old, func(c *computer) {
			p := c.pair(harness.PhoneOptions{})
			c.switchTo(old)
			c.site.stop(os.Kill)
			state := filepath.Join(c.home, ".config", "blindpost", "ask.json")
			exported := c.startProgram([]string{"XDG_CONFIG_HOME=" + c.TempDir()}, old, "export", "--state", state)
			secret := strings.TrimSpace(exported.Ends(0).Stdout.String())
			withSecret := func(binary string) string {
				script := filepath.Join(c.TempDir(), "blindpost")
				check(writeScript(script, fmt.Sprintf(`BLINDPOST_SECRET=%s TMPDIR=$HOME exec %q "$@"`, secret, binary)))
				return script
			}

			c.switchTo(withSecret(old))
			c.queueThroughBridge("From the old bridge")
			c.switchTo(withSecret(now))
			c.queueThroughBridge("From the new bridge")
			c.switchTo(c.binary)

			c.site.serve(c, now)
			p.AwaitConnection()
			c.start("bridge", "--queue", "--listen", port.Reserve(c))
			c.wantNotes(p, "From the old bridge", "From the new bridge")
			c.switchTo(now)
		}))
	})
}

// A check-in that waits in the release's background process reaches the relay, although today's commands call that process.
func TestCompatOutboxKeepsACheckIn(t *testing.T) {
	old, now := binaries(t, newest)
	wantNone(t, computerBreaks(t, now, old, func(c *computer) {
		c.pair(harness.PhoneOptions{})
		c.switchTo(old)
		c.site.stop(os.Kill)
		c.start("expect", "nas", "--within", "16d", "--connect-timeout", "100ms").Ends(4, "as soon as it can")
		c.binary = now
		c.start("notify", "--queue", "Upgraded").Ends(0)
		c.site.serve(c, now)
		harness.Eventually(c, "the alarm", func() bool {
			return strings.Contains(c.start("expect", "--list").Ends(0).Stdout.String(), "16d")
		})
	}))
}

// A release has saved the check-ins that wait for the relay, and today's background process sends them as they were meant.
func TestCompatOutboxOfSavedCheckIns(t *testing.T) {
	eachUpgrade(t, sinceCheckIns, func(t *testing.T, _ release, old, now string) {
		wantNone(t, computerBreaks(t, now, old, func(c *computer) {
			c.pair(harness.PhoneOptions{})
			c.newPhone(harness.PhoneOptions{}).Pair(c.start("pair", "--yes", "--name", "tablet"))
			c.switchTo(old)
			c.site.stop(os.Kill)
			c.start("expect", "nas", "--within", "16d", "--repeat", "5m", "--phone", "tablet", "--connect-timeout", "100ms").Ends(4, "as soon as it can")
			c.switchTo(now)
			c.site.serve(c, now)
			const want = `{"alarms":[{"name":"nas","within_seconds":1382400,"repeat_seconds":300,"phones":["tablet"]}]}`
			harness.Eventually(c, "the alarm "+want, func() bool {
				return harness.Includes(c.start("expect", "--list", "--json").Ends(0).Stdout.String(), want)
			})
		}))
	})
}

// switchTo stops the background process, whatever waits in its outbox, and goes on with another binary.
func (c *computer) switchTo(binary string) {
	if stop := c.start("daemon", "stop"); stop.Wait() != 0 {
		stop.Ends(4, "the outbox still holds")
	}
	c.binary = binary
}

func (c *computer) queueThroughBridge(text string) {
	token := strings.TrimSpace(c.start("bridge", "--print-token").Ends(0).Stdout.String())
	address := port.Reserve(c)
	bridge := c.start("bridge", "--queue", "--listen", address)
	harness.Eventually(c, "a bridge that queues", func() bool {
		response, err := http.Post("http://"+address+"/alerts?auth="+token, "text/plain", strings.NewReader(text))
		return err == nil && response.Body.Close() == nil && response.StatusCode == http.StatusOK
	})
	bridge.Signal(os.Interrupt)
	bridge.Wait()
}

// outboxFiles returns the name and the content of each file of an outbox.
func (c *computer) outboxFiles() (all string) {
	paths := must(filepath.Glob(filepath.Join(c.home, ".config", "blindpost", "*.outbox*")))
	if len(paths) == 0 {
		c.Fatal("there is no outbox")
	}
	for _, path := range paths {
		content, _ := os.ReadFile(path) // a journal may be gone by now
		all += fmt.Sprintf("%s: %s\n", filepath.Base(path), content)
	}
	return all
}

// wantNotes checks that a backlog arrives in its order, and then leaves the disk.
func (c *computer) wantNotes(p *harness.Phone, texts ...string) {
	for _, text := range texts {
		if n := p.NextNote(); n.Body != text {
			c.Errorf("the phone has %s; want %q", n.JSON, text)
		}
	}
	harness.Eventually(c, "an outbox without texts", func() bool { return !strings.Contains(c.outboxFiles(), `"body"`) })
	if p.Lost() != 0 {
		c.Errorf("the phone counts %d as lost, want 0", p.Lost())
	}
}
