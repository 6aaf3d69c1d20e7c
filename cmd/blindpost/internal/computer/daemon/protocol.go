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
	"blindpost/internal/card"
	"blindpost/internal/inbox"
	"blindpost/shared/client/skald"
)

// protocolVersion changes when two builds would misread each other's calls. opStop and opStatus work across
// versions. A new member of a call needs no new version if it is omitted when it is empty: from this version on, a
// process refuses a call with a member that it does not know.
const protocolVersion = 3

// operation is what a call wants.
type operation string

// The calls.
const (
	opAsk    operation = "ask"
	opNotify operation = "notify"
	opPair   operation = "pair"
	opPhones operation = "phones"
	opRemove operation = "remove"
	opCheck  operation = "check" // asks the relay whether the phones would ring
	opAlarms operation = "alarms"
	opStatus operation = "status"
	opStop   operation = "stop"

	opAddPasskey    operation = "add-passkey"
	opRemovePasskey operation = "remove-passkey"
)

// wireCall is the caller's first line.
type wireCall struct {
	Protocol int
	Build    string
	Op       operation
	Deadline time.Time `json:",omitzero"`
	// Network is the caller's, and nil in the first protocol.
	Network *Network `json:",omitempty"`

	// opAsk has a Request or a Card. A Card is never cut.
	Request      inbox.PlainRequest `json:",omitzero"`
	Card         *card.Card         `json:",omitempty"`
	Notification inbox.Notification `json:",omitzero"`
	Alarms       *wireAlarms        `json:",omitempty"`

	// Approvals and Verify are as in [card.Card], for either form of opAsk.
	Approvals int  `json:",omitempty"`
	Verify    bool `json:",omitempty"`
	// PasskeyOf names the phone whose passkey is added or removed.
	PasskeyOf string `json:",omitempty"`

	// Phones names the chosen phones; none means all. The next five are as in [inbox.Options].
	Phones         []string      `json:",omitempty"`
	ConnectTimeout time.Duration `json:",omitempty"`
	RequirePush    bool          `json:",omitempty"`
	Queue          bool          `json:",omitempty"`
	Repeat         time.Duration `json:",omitempty"`
	NoteID         string        `json:",omitempty"`
	// OutboxDir is where the process of a secret may keep its outbox.
	OutboxDir string `json:",omitempty"`
	// Confirm says that a wireVerdict with an Outcome follows the answer.
	Confirm bool `json:",omitempty"`

	// warnings, if set, is called for each warning when it comes.
	warnings func(Warning)
	// mayHaveLeft says that the message of an earlier attempt may still arrive.
	mayHaveLeft bool
	// confirm is set together with Confirm. It takes the answer, and returns what the phone is told about it.
	confirm func(wireReply) inbox.Outcome

	// Name is the phone to remove, or the name for the one that pairs.
	Name string `json:",omitempty"`
	// Settings replace the stored ones if opPair reaches the relay with them.
	Settings Settings `json:",omitzero"`
	// ConnectOnly makes opPair end once the relay has let this computer in.
	ConnectOnly bool `json:",omitempty"`
	// Replacing makes opPair list the other phones once the new one is in, and wait for another wireVerdict.
	Replacing bool `json:",omitempty"`
	// Introduction makes opPair let in only this phone, and ask nobody. Its Code is only the token.
	Introduction *Introduction `json:",omitempty"`
}

// startsProcess reports whether a background process is started for the call if none runs.
func (call wireCall) startsProcess() bool { return call.Op != opStatus && call.Op != opStop }

// changesPhones reports whether the call changes what the state holds about a phone.
func (call wireCall) changesPhones() bool {
	return call.Op == opPair || call.Op == opRemove || call.PasskeyOf != ""
}

func (call wireCall) warn(w Warning) {
	if call.warnings != nil {
		call.warnings(w)
	}
}

// wireVerdict is a later line of a caller.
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

// wireReply is a line of the background process. The first one of a call has only Protocol, and comes before the call
// has any effect: without it a caller may try again.
type wireReply struct {
	// Protocol is the newest that the process serves. One that serves only the first does not say so.
	Protocol int `json:",omitempty"`

	Failure *Failure `json:",omitempty"`
	// Done marks the last line of a call that has succeeded.
	Done bool `json:",omitempty"`

	// Warning is a line of its own, before the last one.
	Warning *Warning `json:",omitempty"`

	// Response is the whole answer, and Answer the part of it that every release knows.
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

	// Outbox is beside Phones, also for opPhones.
	Outbox *Outbox `json:",omitempty"`
	// Queued says that a notification is durable in the outbox, and that the relay may not have it yet.
	Queued bool `json:",omitempty"`
	// Alarms is the result of opAlarms.
	Alarms []Alarm `json:",omitempty"`

	// after runs when the last line is sent, with a context that ends with the caller.
	after func(context.Context)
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
