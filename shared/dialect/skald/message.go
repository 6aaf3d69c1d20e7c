package skald

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"

	"google.golang.org/protobuf/proto"

	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/gateway"
	"blindpost/shared/internal/core"
	"blindpost/shared/internal/quota"
	"blindpost/shared/relay/mailbox"
)

// Recipient implements core.Addresser.
func (d *Dialect) Recipient(e gateway.FrameEvent) string {
	var f skaldpb.RelayFrame
	if e.Oversize || e.Text || proto.Unmarshal(e.Data, &f) != nil || len(f.GetMessage().GetPeer()) != keySize {
		return ""
	}
	return hex.EncodeToString(f.GetMessage().GetPeer())
}

// errOverBudget says that a message is over the per-minute limit.
var errOverBudget = errors.New("too many messages on this connection")

// message routes a message to its recipient (section 6).
func (d *Dialect) message(ctx context.Context, c *core.Conn, f *skaldpb.RelayFrame, size int64) error {
	m := f.GetMessage()
	if !c.Joined() {
		return d.reject(ctx, c, "this connection was for pairing")
	}
	class, limit := core.ClassStored, d.lim().MaxFrame
	if m.GetLive() {
		class, limit = core.ClassLive, d.lim().MaxLiveFrame
	}
	code, fault := messageFault(m, size, limit)
	var err error
	e := entryOf(ctx, c)
	if e != nil && e.order != nil && code == "" {
		e.order.Charge = func() error { return d.charge(ctx, c) } // the mailbox knows whether it is a copy
	} else {
		err = d.charge(ctx, c)
	}
	switch {
	case err != nil:
	case code != "":
		if code == codePayloadTooLarge {
			d.core.Observer.Dropped(class, "too_large", 1)
		}
		return d.fail(ctx, c, code, fault)
	default:
		err = d.route(ctx, c, f, class, e)
	}
	return d.answerOverBudget(ctx, c, class, e, err)
}

// answerOverBudget turns errOverBudget into an answer to the sender, and returns any other error.
func (d *Dialect) answerOverBudget(ctx context.Context, c *core.Conn, class core.Class, e *entry, err error) error {
	if !errors.Is(err, errOverBudget) {
		return err
	}
	if e == nil || class == core.ClassLive { // else it is sent again
		d.core.Observer.Dropped(class, codeRateLimited, 1)
	}
	return d.tooFast(ctx, c, d.core.Conns.MessageBudgetIn(c), errOverBudget.Error())
}

// charge takes a message from the budget of a connection, or returns errOverBudget.
func (d *Dialect) charge(ctx context.Context, c *core.Conn) error {
	ok, err := d.core.Conns.TakeMessage(ctx, c)
	if err == nil && !ok {
		return errOverBudget
	}
	return err
}

// messageFault returns the error for a message that is too large or malformed; no code if it is neither.
func messageFault(m *skaldpb.Message, size, limit int64) (code, text string) {
	switch {
	case size > limit:
		return codePayloadTooLarge, "the frame is larger than allowed"
	case len(m.GetPeer()) != keySize:
		return codeBadRequest, "a public key has 32 bytes"
	case len(m.GetNonce()) != aeadNonceSize:
		return codeBadRequest, "a nonce has 12 bytes"
	case len(m.GetCiphertext()) == 0:
		return codeBadRequest, "a message has a ciphertext"
	}
	return "", ""
}

// route hands a message to its recipient. It encodes the frame again: the bytes of the sender could
// hold more than our decoder has kept, such as a second peer for a decoder that takes the first.
func (d *Dialect) route(ctx context.Context, c *core.Conn, f *skaldpb.RelayFrame, class core.Class, e *entry) (err error) {
	m := f.GetMessage()
	peer := [keySize]byte(m.GetPeer())
	if m.Peer, err = hex.AppendDecode(m.Peer[:0], []byte(c.Member)); err != nil { // the authenticated sender
		return err
	}
	frame, err := encode(&skaldpb.RelayFrame{Frame: f.GetFrame()}) // what lies beside it could pass for the relay's word
	if err != nil {
		return err
	}
	return d.deliver(ctx, &mailbox.Letter{Sender: c, Class: class, Frame: frame}, peer, e)
}

// deliver addresses a letter to peer, sends it, and tells its sender if it was refused.
func (d *Dialect) deliver(ctx context.Context, letter *mailbox.Letter, peer [keySize]byte, e *entry) error {
	c := letter.Sender
	letter.To, letter.Admit = string(hex.AppendEncode(make([]byte, 0, 2*keySize), peer[:])), mayReceive
	if e != nil {
		letter.Order, letter.Expendable, letter.Hints = e.order, e.expendable, e.hints
	}
	result, err := d.Send(ctx, letter)
	if e != nil && (errors.Is(err, mailbox.ErrOutOfOrder) || err == nil && result == core.Stale) {
		e.result.Retry = true
		return nil
	}
	if over, ok := errors.AsType[*quota.Error](err); ok {
		code := codeQueueFull
		if over.After > 0 {
			code = codeRateLimited
		}
		return d.fail(ctx, c, code, over.Error())
	}
	if errors.Is(err, mailbox.ErrRemoved) {
		return d.cutOff(ctx, c)
	}
	if err != nil {
		return err
	}
	switch result {
	case core.PeerOffline:
		return d.reply(ctx, c, peerOffline(bytes.Clone(peer[:])))
	case core.QueueFull:
		return d.fail(ctx, c, codeQueueFull, "the mailbox of the recipient is full")
	case core.NotFound:
		return d.fail(ctx, c, codeNotFound, "there is no such recipient in this namespace")
	case core.TooLarge:
		return d.fail(ctx, c, codePayloadTooLarge, "the frame is larger than the recipient's connection carries")
	}
	return nil
}

// mayReceive reports whether messages may go to a member: to the agent, or to an
// authorised client.
func mayReceive(m *core.Member) bool {
	return m.Role == roleAgent || m.State == stateAuthorised
}

// presenceRequest answers with the connected members, the requester included
// (section 7).
func (d *Dialect) presenceRequest(ctx context.Context, c *core.Conn) error {
	if !c.Joined() {
		return d.reject(ctx, c, "this connection was for pairing")
	}
	ok, err := d.core.Conns.TakeMessage(ctx, c)
	if err != nil {
		return err
	}
	if !ok {
		return d.tooFast(ctx, c, d.core.Conns.MessageBudgetIn(c), errOverBudget.Error())
	}
	self, err := d.core.Members.Self(ctx, c)
	if err != nil {
		return err
	}
	if self == nil {
		return d.cutOff(ctx, c)
	}
	members, err := d.core.Members.List(ctx, c.Group, self.Generation)
	if err != nil {
		return err
	}
	list := &skaldpb.PresenceList{}
	for _, m := range members {
		if !d.core.Members.Online(m) && m.Key != c.Member {
			continue
		}
		pub, err := hex.DecodeString(m.Key)
		if err != nil {
			continue
		}
		list.Online = append(list.Online, pub)
	}
	return d.reply(ctx, c, &skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_PresenceList{PresenceList: list}})
}
