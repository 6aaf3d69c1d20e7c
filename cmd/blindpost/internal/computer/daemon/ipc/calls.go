package ipc

import (
	"bytes"
	"encoding/json"
	"slices"
	"time"

	"blindpost/cmd/blindpost/internal/computer/daemon/statefile"
	"blindpost/internal/app/card"
	"blindpost/internal/app/inbox"
	"blindpost/shared/client/skald"
)

// Operation names the type of a call on the socket.
type Operation string

// The operations. The type of each call says what it does.
const (
	OpAsk           Operation = "ask"
	OpNotify        Operation = "notify"
	OpEndRepeats    Operation = "end-repeats"
	OpAlarms        Operation = "alarms"
	OpPair          Operation = "pair"
	OpPhones        Operation = "phones"
	OpCheck         Operation = "check"
	OpRemove        Operation = "remove"
	OpAddPasskey    Operation = "add-passkey"
	OpRemovePasskey Operation = "remove-passkey"
	OpStatus        Operation = "status"
	OpStop          Operation = "stop"
	OpFlush         Operation = "flush"
	OpHandOver      Operation = "hand-over"
	OpKeepAlive     Operation = "keep-alive"
)

// Call is the caller's first line. Each operation has one type, for which the process has a handler.
type Call interface {
	Header() *CallHeader
	Operation() Operation
}

// CallHeader has the members of every call. The client fills in all but the Deadline.
type CallHeader struct {
	Protocol int
	Build    string
	Op       Operation
	Deadline time.Time `json:",omitzero"`
	// Network is the caller's.
	Network Network
	// OutboxDir is where the process of a secret may keep its outbox.
	OutboxDir string `json:",omitempty"`

	// OnWarning, if set, is called for each warning when it comes. It stays with the caller.
	OnWarning func(Warning) `json:"-"`
}

// Within returns the header of a call that must end within a timeout.
func Within(timeout time.Duration) CallHeader {
	return CallHeader{Deadline: time.Now().Add(timeout)}
}

// Header gives each call that embeds a header its half of [Call].
func (h *CallHeader) Header() *CallHeader { return h }

// Warn passes a warning to OnWarning, if that is set.
func (h *CallHeader) Warn(w Warning) {
	if h.OnWarning != nil {
		h.OnWarning(w)
	}
}

// Delivery has the members of the calls that reach phones. They are as in daemon.Options.
type Delivery struct {
	Phones         []string      `json:",omitempty"`
	ConnectTimeout time.Duration `json:",omitempty"`
	RequirePush    bool          `json:",omitempty"`
}

// AskCall shows a request, and waits for the answer.
type AskCall struct {
	CallHeader
	Delivery
	// The call has a Request or a Card. A Card is never cut, so a text that may be cut must travel as a Request.
	Request inbox.PlainRequest `json:",omitzero"`
	Card    *card.Card         `json:",omitempty"`
	// Approvals and Verify are as in [card.Card], for either form.
	Approvals int  `json:",omitempty"`
	Verify    bool `json:",omitempty"`
	// NoteID is the ID of [inbox.Options].
	NoteID string `json:",omitempty"`
	// Confirm says that a Verdict with an Outcome follows the answer.
	Confirm bool `json:",omitempty"`
	// OnAnswer is set together with Confirm. It takes the answer, and returns what the phone is told about it.
	OnAnswer func(Reply) inbox.Outcome `json:"-"`
}

// NotifyCall sends or queues a notification.
type NotifyCall struct {
	CallHeader
	Delivery
	Notification inbox.Notification `json:",omitzero"`
	// Queue is nil if the caller has not chosen. The notification is then queued only if its source is paced.
	Queue *bool `json:",omitempty"`
	// Repeat and RepeatGroup are as in daemon.Options.
	Repeat      time.Duration `json:",omitempty"`
	RepeatGroup string        `json:",omitempty"`
	// NoteID is the ID of [inbox.Options].
	NoteID string `json:",omitempty"`
}

// EndRepeatsCall ends the repeats of the notifications of a group.
type EndRepeatsCall struct {
	CallHeader
	RepeatGroup string
}

// AlarmsCall sets, cancels or lists alarms.
type AlarmsCall struct {
	CallHeader
	Delivery
	Alarms *AlarmAction `json:",omitempty"`
}

// PairCall lets one phone in.
type PairCall struct {
	CallHeader
	// Name is for the new phone.
	Name string `json:",omitempty"`
	// Settings replace the stored ones if the relay can be reached with them.
	Settings statefile.Settings `json:",omitzero"`
	// ConnectOnly ends the call once the relay has let this computer in.
	ConnectOnly bool `json:",omitempty"`
	// Replacing lists the other phones once the new one is in, and waits for another Verdict.
	Replacing bool `json:",omitempty"`
	// Introduction lets in only this phone, and asks nobody. The Code of the reply is then only the token.
	Introduction *Introduction `json:",omitempty"`
}

// PhonesCall lists the phones and the outbox, without the relay.
type PhonesCall struct{ CallHeader }

// CheckCall is a PhonesCall that also asks the relay whether the phones would ring.
type CheckCall struct {
	CallHeader
	ConnectTimeout time.Duration `json:",omitempty"`
	// MaxAge is as in [inbox.Service.CheckRecent]. With it, the reply has only the ReportAge.
	MaxAge time.Duration `json:",omitempty"`
}

// RemoveCall revokes the phone that has the Key, or without one the Name.
type RemoveCall struct {
	CallHeader
	Name string           `json:",omitempty"`
	Key  *skald.PublicKey `json:",omitempty"`
}

// AddPasskeyCall enrols a passkey for the phone that PasskeyOf names.
type AddPasskeyCall struct {
	CallHeader
	Delivery
	PasskeyOf string `json:",omitempty"`
}

// RemovePasskeyCall forgets the passkey of the phone that PasskeyOf names.
type RemovePasskeyCall struct {
	CallHeader
	PasskeyOf string `json:",omitempty"`
}

// StatusCall describes the background process.
type StatusCall struct{ CallHeader }

// StopCall ends the background process, after it has done the work of a FlushCall.
type StopCall struct{ CallHeader }

// FlushCall sends what waits in the outbox, for a few seconds at most. The reply has the Outbox, unless the process
// has refused to hurry notifications that only wait for their turn, or Daily withholds it.
type FlushCall struct {
	CallHeader
	// Daily asks to hear of what is left only if no such caller of this state has heard of it within a day.
	Daily bool `json:",omitempty"`
}

// KeepAliveCall keeps the background process from exiting for idleness.
type KeepAliveCall struct{ CallHeader }

// unknownCall stands for an operation of a later version.
type unknownCall struct{ CallHeader }

func (*AskCall) Operation() Operation           { return OpAsk }
func (*NotifyCall) Operation() Operation        { return OpNotify }
func (*EndRepeatsCall) Operation() Operation    { return OpEndRepeats }
func (*AlarmsCall) Operation() Operation        { return OpAlarms }
func (*PairCall) Operation() Operation          { return OpPair }
func (*PhonesCall) Operation() Operation        { return OpPhones }
func (*CheckCall) Operation() Operation         { return OpCheck }
func (*RemoveCall) Operation() Operation        { return OpRemove }
func (*AddPasskeyCall) Operation() Operation    { return OpAddPasskey }
func (*RemovePasskeyCall) Operation() Operation { return OpRemovePasskey }
func (*StatusCall) Operation() Operation        { return OpStatus }
func (*StopCall) Operation() Operation          { return OpStop }
func (*FlushCall) Operation() Operation         { return OpFlush }
func (*KeepAliveCall) Operation() Operation     { return OpKeepAlive }
func (c *unknownCall) Operation() Operation     { return c.Op }

// NewCall returns an empty call of an operation.
func NewCall(op Operation) Call {
	for _, call := range []Call{
		new(AskCall), new(NotifyCall), new(EndRepeatsCall), new(AlarmsCall), new(PairCall), new(PhonesCall), new(CheckCall),
		new(RemoveCall), new(AddPasskeyCall), new(RemovePasskeyCall), new(StatusCall), new(StopCall),
		new(FlushCall), new(HandOverCall), new(KeepAliveCall),
	} {
		if call.Operation() == op {
			return call
		}
	}
	return new(unknownCall)
}

// DecodeCall parses a caller's first line. understood is false if the line has a member that its operation does not
// have in this version. The other members are decoded in any case.
func DecodeCall(line []byte) (call Call, understood bool, _ error) {
	var h CallHeader
	if err := json.Unmarshal(line, &h); err != nil && h.Op == "" {
		return nil, false, err
	}
	decoder := json.NewDecoder(bytes.NewReader(line))
	decoder.DisallowUnknownFields()
	call = NewCall(h.Op)
	return call, decoder.Decode(call) == nil, nil
}

// StartsProcess reports whether a background process is started for the operation if none runs.
func (op Operation) StartsProcess() bool {
	return !slices.Contains([]Operation{OpStatus, OpStop, OpFlush, OpHandOver, OpKeepAlive}, op)
}

// ChangesPhones reports whether the operation changes what the state holds about a phone.
func (op Operation) ChangesPhones() bool {
	return op == OpPair || op == OpRemove || op == OpAddPasskey || op == OpRemovePasskey
}

// AlarmAction says what an OpAlarms does. Empty, it lists the alarms.
type AlarmAction struct {
	CheckIn *inbox.CheckIn `json:",omitempty"`
	// Ensure is a check-in that leaves an existing alarm as it is.
	Ensure *inbox.CheckIn `json:",omitempty"`
	Cancel string         `json:",omitempty"`
	// Bridged is accepted and ignored, because a bridge of v0.18.0 sends it, and a call with an unknown member is refused.
	// The process tells the bridge's alarms by their names.
	Bridged bool `json:",omitempty"`
}

// Introduction asks a host to pair with one phone of another computer, the introducer. A phone has different keys for
// each computer, and may have a different name on each.
type Introduction struct {
	IntroducerID     string          `json:"By"`
	KeyAtIntroducer  skald.PublicKey `json:"As"`
	NameAtIntroducer string          `json:"Name"`
	// Key and Exchange are the phone's keys for the host, which accepts no others.
	Key      skald.PublicKey
	Exchange skald.ExchangeKey
	// IsAlreadyPaired says that the host has a phone with these keys, so that it only has to record the introduction.
	IsAlreadyPaired bool `json:"Paired"`
	// Replaces is the host's key of a phone to remove once the introduced phone has connected. The introduced phone
	// then takes over its name.
	Replaces skald.PublicKey `json:",omitzero"`
}

// HasKeysOf reports whether a peer is the introduced phone.
func (in Introduction) HasKeysOf(p skald.Peer) bool {
	return p.Key == in.Key && p.Exchange == in.Exchange
}

// IsRepeatedAfterHandOver reports whether a call that needs the relay can be under way during a replacement.
func (op Operation) IsRepeatedAfterHandOver() bool {
	return op == OpAsk || op == OpNotify || op == OpAlarms || op == OpCheck
}

// Sends reports whether the call gives the relay something that has an effect on a phone.
func Sends(call Call) bool {
	if call, ok := call.(*AlarmsCall); ok {
		return *call.Alarms != AlarmAction{}
	}
	return call.Operation() == OpAsk || call.Operation() == OpNotify
}

// WaitsForPerson reports whether a call lasts until somebody acts on a phone.
func (op Operation) WaitsForPerson() bool { return op == OpAsk || op == OpPair || op == OpAddPasskey }
