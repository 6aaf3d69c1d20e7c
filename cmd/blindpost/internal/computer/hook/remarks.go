package hook

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"blindpost/cmd/blindpost/internal/cli/escape"
	"blindpost/cmd/blindpost/internal/computer/agents"
	"blindpost/cmd/blindpost/internal/computer/askcmd"
	"blindpost/internal/util/textfile"
)

// Coding agents hide the standard error of a hook that succeeds. This file passes a remark to the user through
// whatever a coding agent does show.

const remarkWord = "remark"

// remark tells the user of a problem at an event in the session of a key.
func (c *command) remark(a agents.Agent, j job, key agents.Key, text string) {
	if message := a.Message(j.Input.Event(), c.attributed(text)); message != nil {
		_ = askcmd.PrintJSON(c.Env.Stdout, message) // standard error has it too
	}
	if a.FinalEvent != "" && j.Terminal.Headless {
		c.markers().addRemark(key, text)
	}
	c.Note("%s", text)
}

func (c *command) attributed(text string) string { return c.Name() + ": " + escape.Lines(text) }

// giveUp tells the user why the phone has not answered a prompt of a headless run, which is one without a terminal.
// Where the call would be rejected anyway, it may also reject it with that reason.
func (c *command) giveUp(a agents.Agent, p *agents.Prompt, j job, cause error) {
	text := fmt.Sprintf("the run continues without the phone: %v", cause)
	// Without an answer the coding agent rejects the call anyway, unless another hook allows it.
	if p.Reject != nil && !isContested(p, j.Terminal) {
		_ = askcmd.PrintJSON(c.Env.Stdout, p.Reject(c.attributed(text))) // standard error has it too
	}
	c.remark(a, j, p.Key, text)
}

func (m markers) remarkPrefix(k agents.Key) string {
	return markerName(agents.Key{Session: k.Session}) + remarkWord
}

// addRemark keeps a text until the end of the key's session.
func (m markers) addRemark(k agents.Key, text string) {
	// The remark has also gone to standard error, so a failure here loses only a copy.
	_ = os.MkdirAll(m.dir, 0o700)
	_ = os.WriteFile(filepath.Join(m.dir, m.remarkPrefix(k)+shortHash(text)), []byte(text), 0o600)
}

// remarks returns what has been kept for the sessions of the keys, or nil.
func (m markers) remarks(keys []agents.Key) error {
	var texts []string
	for _, k := range keys {
		for _, file := range m.matching(m.remarkPrefix(k)) {
			if text, _ := textfile.ReadBytes(string(file), textfile.MaxNote); len(text) > 0 {
				texts = append(texts, string(text))
			}
		}
	}
	if len(texts) == 0 {
		return nil
	}
	return errors.New(strings.Join(texts, "\n"))
}
