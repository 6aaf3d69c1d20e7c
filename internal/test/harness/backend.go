package harness

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"

	"blindpost/shared/client/skald"
)

// Backend is a started `blindpost agent --json`, as a program uses it.
type Backend struct {
	*Process
	calls int
	// open has the ids of the requests whose responses were not read, oldest first.
	open []string
	// message is the id of the one that Event has returned last.
	message string
}

// Request makes a call without waiting. params may be empty.
func (b *Backend) Request(method, params string) {
	b.t.Helper()
	b.calls++
	id := fmt.Sprintf(`"call-%d"`, b.calls)
	b.open = append(b.open, id)
	b.Enter(fmt.Sprintf(`{"jsonrpc":"2.0","id":%s,"method":%q,"params":%s}`, id, method, cmp.Or(params, "{}")))
}

// Response waits for the response to the oldest request that is open.
func (b *Backend) Response() string {
	b.t.Helper()
	return b.responseTo(0)
}

// Call makes a call, and returns its response.
func (b *Backend) Call(method, params string) string {
	b.t.Helper()
	b.Request(method, params)
	return b.responseTo(len(b.open) - 1)
}

func (b *Backend) responseTo(i int) string {
	b.t.Helper()
	if i >= len(b.open) {
		b.t.Fatalf("no request is open")
	}
	id := b.open[i]
	b.open = append(b.open[:i], b.open[i+1:]...)
	line, _, err := b.Output.Await(`"id":`+id, 0, b.done, b.Patience)
	if err != nil {
		b.t.Fatalf("failed to wait for a response (%v) from %v", err, b.Process)
	}
	return strings.TrimSpace(line)
}

// Event fetches events until one includes want, and returns it. Any other message fails the test.
func (b *Backend) Event(want string) string {
	b.t.Helper()
	for {
		response := b.Call("next", "")
		var r struct{ Result json.RawMessage }
		var event struct{ Type, ID string }
		if json.Unmarshal([]byte(response), &r) != nil || json.Unmarshal(r.Result, &event) != nil {
			b.t.Fatalf("next = %.1000s, want an event", response)
		}
		if Includes(string(r.Result), want) {
			b.message = cmp.Or(event.ID, b.message)
			return string(r.Result)
		}
		if event.Type == "message" {
			b.t.Fatalf("next = %.1000s, want %s", r.Result, want)
		}
	}
}

// Ack acknowledges the message that Event has returned last.
func (b *Backend) Ack() {
	b.t.Helper()
	if response := b.Call("ack", fmt.Sprintf(`{"id":%q}`, b.message)); !Includes(response, `{"result":{}}`) {
		b.t.Fatalf("ack = %s, want a result", response)
	}
}

// Use pairs the phone with the code in a [Backend]'s response to pair.
func (p *Phone) Use(response string) {
	p.t.Helper()
	var r struct{ Result struct{ Code string } }
	check(p.t, json.Unmarshal([]byte(response), &r))
	code, err := skald.ParsePairingQR([]byte(r.Result.Code))
	if err != nil {
		p.t.Fatalf("pair = %s, want a code: %v", response, err)
	}
	p.use(code)
}
