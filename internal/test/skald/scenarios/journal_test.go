package scenarios

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"blindpost/shared/standalone"
)

// logLines returns the records at level info and above as "message key=value ...", with the given keys.
func (w *world) logLines(keys ...string) (all []string) {
	w.T.Helper()
	w.Settle()
	for line := range strings.Lines(string(w.Log.Bytes())) {
		var rec map[string]any
		if err := json.Unmarshal([]byte(line), &rec); err != nil {
			w.T.Fatal(err)
		}
		if rec["level"] == "DEBUG" {
			continue
		}
		text := fmt.Sprint(rec["msg"])
		for _, k := range keys {
			if v, ok := rec[k]; ok {
				text += fmt.Sprintf(" %s=%v", k, v)
			}
		}
		all = append(all, text)
	}
	return all
}

// The log records the lifecycle of a namespace, and nothing about single frames.
func TestJournal(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.namespaceWith(1)
		phone := h.phones[0]
		p := phone.connect()
		agent.WantOnline(phone)
		for range 5 {
			agent.post(phone, w.message(10))
			p.want("a message")
		}
		w.Sleep(time.Minute)
		again := phone.connect()
		p.wantEnd(4001)
		again.Drop()
		agent.WantOffline(phone)
		for range 4 { // two more than the mailbox holds
			agent.post(phone, w.message(10))
		}
		agent.WantError("queue_full")
		agent.WantError("queue_full")
		w.Sleep(time.Minute)
		h.phones = nil
		h.authorize(agent)
		agent.close()
		want := []string{
			"namespace created", "connected role=agent replaces=false", "peer is paired", "peer is authorised",
			"connected role=client replaces=false", "connected role=client replaces=true",
			"gone role=client why=replaced", "gone role=client why=the network broke", "refused by a limit limit=queue_full times=1",
			"peer is revoked", "gone role=agent why=closed",
		}
		got := w.logLines("role", "replaces", "why", "limit", "times")
		// Simultaneous events may be logged in any order.
		for _, line := range want {
			i := slices.Index(got, line)
			if i < 0 {
				t.Errorf("the log lacks %q; it has %q", line, got)
				continue
			}
			got = slices.Delete(got, i, i+1)
		}
		if len(got) > 0 {
			t.Errorf("unexpected log records: %q", got)
		}
	}, func(c *standalone.Config) { c.Limits.Relay.MailboxCap = 2 })
}
