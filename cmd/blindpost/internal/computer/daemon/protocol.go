// Package daemon is the background process behind `blindpost ask`, and the calls that reach it.
//
// One process owns a state file, its connection to the relay and the list of open requests. A caller starts it
// if there is none, and talks to it in lines of JSON over a Unix socket that only their user can open. A
// connection carries one call, and its end cancels the call. Commands use a [Client], and never see that JSON.
package daemon

import (
	"context"
	"fmt"
	"os"
	"time"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/internal/app/card"
	"blindpost/internal/app/inbox"
	"blindpost/shared/client/skald"
)

// protocolVersion changes when two builds would misread each other's calls. opStop and opStatus work across
// versions. A new member of a call needs no new version if it is omitted when it is empty, because a
// process refuses a call with a member that it does not know.
const protocolVersion = 3

// wireVerdict is a line that a caller sends after its call, to pass on a decision of the user or the effect of an
// answer.
type wireVerdict struct {
	// Allow answers wireReply.Pairing and wireReply.Enrolment.
	Allow bool
	// Replace answers the wireReply.Phones of opPair with the phone that the new one replaces, if any.
	Replace string `json:",omitempty"`
	// Outcome follows the answer to a call with Confirm.
	Outcome inbox.Outcome `json:",omitempty"`
	// Tokens go with the Outcome of an introduction.
	Tokens []string `json:",omitempty"`
	// AtTerminal withdraws a request because it was answered at the computer. A client sends it when the
	// cause of its context is [inbox.ErrAtTerminal].
	AtTerminal bool `json:",omitempty"`
}

// Warning says why a phone may not ring. The commands print it as it is with --json.
type Warning struct {
	Problem inbox.Problem `json:"problem"`
	Phone   string        `json:"phone,omitempty"`
	// Text names the phone, the cause and the next step.
	Text string `json:"text"`
}

// wireReply is a line of the background process. The first one of a call has only Protocol and Offline, and comes
// before the call has any effect: without it a caller may try again.
type wireReply struct {
	// Protocol is the version that the process serves.
	Protocol int `json:",omitempty"`
	// Offline is set by a process that has not reached its relay, and that a caller may replace.
	Offline reachability `json:",omitempty"`

	Failure *Failure `json:",omitempty"`
	// Done marks the last line of a call that has succeeded.
	Done bool `json:",omitempty"`

	// Warning is a line of its own, before the last one.
	Warning *Warning `json:",omitempty"`

	// Response is the whole answer. This client reads only the Cut of Answer, but a running `bridge` or `mcp` of
	// v0.16.0 refuses a reply without it.
	Answer   *skald.Answer  `json:",omitempty"`
	Response *card.Response `json:",omitempty"`
	// Approvers names the phones that have said yes.
	Approvers []string `json:",omitempty"`
	// Phone has answered, paired or was removed.
	Phone  string  `json:",omitempty"`
	Phones []Phone `json:",omitempty"`

	Code    string    `json:",omitempty"`
	Expires time.Time `json:",omitzero"`
	Pairing *Pairing  `json:",omitempty"`

	Enrolment *Enrolment `json:",omitempty"`

	Status *Status `json:",omitempty"`
	// Check is the result of opCheck, beside Phones.
	Check *inbox.Status `json:",omitempty"`
	// ReportAge is the result of opCheck with a MaxAge.
	ReportAge time.Duration `json:",omitempty"`

	// Outbox is beside Phones, also for opPhones.
	Outbox *Outbox `json:",omitempty"`
	// Queued says that a notification is durable in the outbox, and that the relay may not have it yet.
	Queued bool `json:",omitempty"`
	// Alarms is the result of opAlarms.
	Alarms []Alarm `json:",omitempty"`
	// HandedOver is the result of opHandOver if the process ends.
	HandedOver *handedOver `json:",omitempty"`

	// after runs when the last line is sent, with a context that ends with the caller.
	after func(context.Context) `json:"-"`
}

// Phone is a paired phone.
type Phone struct {
	Name     string
	Key      skald.PublicKey
	PairedAt time.Time
	Passkey  *Passkey `json:",omitempty"`
}

// Pairing is a phone that has used the code, and waits for a wireVerdict.
type Pairing struct {
	Digits string
	// Former is set for one that was removed or turned away before.
	Former skald.Status
}

// Status describes the background process.
type Status struct {
	PID int
	// Calls counts the open calls, without the one that asks for the status.
	Calls int
	// Build identifies its executable, and Offline is as in the first reply to a call.
	Build   string       `json:",omitempty"`
	Offline reachability `json:",omitempty"`
}

// build identifies the executable as it is on disk now, so that a rebuild counts as an upgrade too.
func build() string {
	id := cli.BuildInfo().String()
	if path, err := os.Executable(); err == nil {
		if info, err := os.Stat(path); err == nil {
			id += fmt.Sprintf(" %d %d", info.Size(), info.ModTime().UnixNano())
		}
	}
	return id
}
