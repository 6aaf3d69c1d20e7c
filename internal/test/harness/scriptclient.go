package harness

import (
	"fmt"
	"path/filepath"
	"strings"
)

// client is `blindpost client` in the role of a phone. It can answer only the newest request.
type client struct {
	*Process
	w     *world
	state string
	shown string // the title of the request whose list was read last, until it is answered
}

func (w *world) pairClient(name string, pair *Process) *client {
	c := &client{w: w, state: filepath.Join(w.env.WorkDir, ".phone-"+name, "client.json")}
	c.start("--pair", pair.Expect(LinkPattern))
	c.Line("  digits  ")
	pair.Ends(0)
	c.quit() // it would find out only at its next attempt, after seconds
	c.start()
	c.Line("Connected.")
	return c
}

func (c *client) start(flags ...string) {
	args := []string{c.w.versions.Phone, "client", "--ca", c.w.cert.Cert, "--state", c.state}
	c.Process = StartMerged(c.w, c.w.command(append(args, flags...)...))
}

func (c *client) quit() {
	c.Enter("/quit")
	c.Wait()
}

// act performs a script's "phone NAME VERB" command, by typing into the client and waiting for its output.
func (c *client) act(verb string, args []string) {
	switch verb {
	case "sleep":
		c.quit()
	case "wake":
		c.start()
	case "revoked":
		c.start()
		c.Line("The agent has taken back its permission")
	case "empty":
		c.Line("[the agent has no open questions]")
	case "shows":
		c.shows(c.w.argument(args, 0), args[1:]...)
	case "approve", "reject", "answer":
		title := c.w.argument(args, 0)
		c.shows(title)
		c.Enter(strings.TrimSpace("/" + verb + " " + strings.Join(args[1:], " ")))
		c.Line(fmt.Sprintf(`Sending /%s for "%s`, verb, title))
		c.shown = ""
	case "hears":
		if c.w.argument(args, 0) != "taken" {
			c.w.Fatalf("blindpost client can only hear that its answer was taken")
		}
		c.Line("The agent has taken your answer")
	case "notified":
		c.Line(c.w.argument(args, 0))
	default:
		c.w.Fatalf("blindpost client cannot %s", verb)
	}
}

func (c *client) shows(title string, texts ...string) {
	if c.shown != title {
		c.Line("- " + title)
	}
	c.shown = title
	for _, text := range texts {
		c.Line(text)
	}
}
