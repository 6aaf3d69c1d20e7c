package demo

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"blindpost/cmd/blindpost/internal/cli/driver"
	peer "blindpost/shared/client/agentknock"
)

const (
	askDeploy   = "May I deploy version 4.2 to production?"
	pushAddress = "installation-of-mias-phone"
	// closeRevoked is the code with which the relay ends the connection of a revoked agent.
	closeRevoked = 4003
)

// agentknockDemo shows a coding agent that has to ask before it acts, and the phone of the person it asks.
type agentknockDemo struct {
	*scenario

	device  *peer.Device
	address string
	desk    *peer.Desk     // the phone's connection
	inbox   *driver.Events // of the phone
	agent   *peer.Client
	session *peer.Session // the agent's connection
	// aead simulates the end-to-end encryption between agent and phone, in which the relay has no part.
	aead  cipher.AEAD
	texts []string // every plaintext that was sent
}

func (d *agentknockDemo) play(ctx context.Context) {
	defer func() {
		d.agentOff()
		d.phoneOff()
		d.stopRelay(ctx)
	}()
	d.runChapters(ctx, d.openRelay, d.register, d.pair, d.wake, d.revoke, d.search)
}

func (d *agentknockDemo) openRelay(ctx context.Context) error {
	d.chapter("A relay", "A coding agent runs in the cloud, and the person it works for has a phone. Neither can reach the other, so both dial out to a relay.")
	key := make([]byte, 32)
	_, _ = rand.Read(key) // never fails
	block, err := aes.NewCipher(key)
	if err == nil {
		d.aead, err = cipher.NewGCMWithRandomNonce(block)
	}
	if err != nil {
		return d.check(err, "agent and phone have a key")
	}
	return d.startRelay(ctx, "")
}

func (d *agentknockDemo) register(ctx context.Context) error {
	d.chapter("A phone", "Mia's phone gives itself an id and a secret token. Then it says where it can be found for pairing: an address made from four words.")
	d.device = peer.NewDevice(&peer.Relay{URL: d.relay.url(""), TLS: d.relay.trusted(), Inbox: peer.Published}, time.Now())
	d.address = peer.AddressID("amber", "harbor", "violin", "meadow")
	d.inbox = driver.NewEvents()
	if err := d.check(d.withTimeout(ctx, d.device.Claim), "the phone claims its id"); err != nil {
		return err
	}
	thief := *d.device
	thief.Token = peer.NewToken()
	_ = d.check(refusedWithStatus(d.withTimeout(ctx, thief.Claim), 409), "no other phone can claim it afterwards")
	return d.check(d.withTimeout(ctx, func(ctx context.Context) error {
		return errors.Join(d.device.SetAddress(ctx, d.address), d.device.SetPush(ctx, pushAddress), d.device.SetPairing(ctx, true), d.phoneOn(ctx))
	}), "it sets its address and where to push to, and connects")
}

func (d *agentknockDemo) pair(ctx context.Context) error {
	d.chapter("Pairing", "Mia tells her agent the four words, and it sends a pairing request to that address. The request is end-to-end encrypted.")
	d.agent = peer.NewClient(d.device.Relay, d.address, time.Now())
	d.agent.DeviceID = d.device.ID
	d.session = d.agent.Start(ctx, peer.SessionOptions{Pairing: true})
	defer d.agentOff()
	const hello = "let me in: I am Mia's agent on build-7"
	request := d.session.Begin(d.agent.ID, d.encrypt(hello))
	if err := d.check(d.arrived(ctx, request, peer.Request, hello), "Mia reads: %q", hello); err != nil {
		return err
	}
	_ = d.check(refusedWithStatus(d.withTimeout(ctx, func(ctx context.Context) error {
		_, err := d.agent.Dial(ctx, peer.Options{})
		return err
	}), 403), "until she agrees, the agent can do nothing else")
	if err := d.check(d.setState(ctx, "active"), "she lets it in"); err != nil {
		return err
	}
	return d.answer(ctx, request, "welcome, build-7", "thank you, Mia")
}

func (d *agentknockDemo) wake(ctx context.Context) error {
	d.chapter("A sleeping phone", "Mia puts her phone away. The agent wants to deploy, and has to ask first.")
	d.phoneOff()
	before, _ := d.relay.pushes.to(pushAddress)
	d.session = d.agent.Start(ctx, peer.SessionOptions{})
	request := d.session.Begin(peer.NewID(time.Now()), d.encrypt(askDeploy))
	if err := d.check(d.withTimeout(ctx, request.Accepted), "the relay takes the request, and stores it"); err != nil {
		return err
	}
	err := d.withTimeout(ctx, func(ctx context.Context) error { return d.relay.pushes.wait(ctx, pushAddress, len(before)+1) })
	if d.check(err, "a push arrives at the provider (a mock of FCM, over TLS)") != nil {
		return err
	}
	pushes, _ := d.relay.pushes.to(pushAddress)
	d.tell("This is all that Google gets to see: %s", pushes[len(pushes)-1])
	_ = d.check(notReadable(pushes, append([]string{d.device.ID, d.agent.ID, d.address}, d.texts...)), "no text, no name, no id")
	if err = d.withTimeout(ctx, d.phoneOn); err == nil {
		err = d.arrived(ctx, request, peer.Request, askDeploy)
	}
	if d.check(err, "the phone wakes up, and Mia reads: %q", askDeploy) != nil {
		return err
	}
	return d.answer(ctx, request, "yes, go ahead", "version 4.2 is deployed")
}

func (d *agentknockDemo) revoke(ctx context.Context) error {
	d.chapter("An agent that is revoked", "Weeks later, the project is over.")
	if err := d.check(d.setState(ctx, "revoked"), "Mia revokes the agent"); err != nil {
		return err
	}
	_ = d.check(d.withTimeout(ctx, func(ctx context.Context) error {
		select {
		case <-d.session.Done():
		case <-ctx.Done():
			return errors.New("it is still reconnecting")
		}
		if err := d.session.Err(); peer.CodeOf(err) != closeRevoked {
			return fmt.Errorf("it ended with an unexpected error: %w", err)
		}
		return nil
	}), "its connection is cut, and the code says why")
	return nil
}

func (d *agentknockDemo) search(ctx context.Context) error {
	d.chapter("What the relay knows", "The relay stops. Its database, its log and its pushes are searched for what was said: as text, in hex and in base64.")
	d.agentOff()
	d.phoneOff()
	everything, howMuch, err := d.stopAndCollect(ctx)
	if err != nil {
		return err
	}
	d.tell("%s", howMuch)
	_ = d.check(foundIn(everything, []byte(d.device.ID)), "the search works: it does find the phone's id, which the relay has to know")
	_ = d.check(notReadable(everything, d.texts), "none of the %d texts is there", len(d.texts))
	return d.check(notReadable(everything, []string{d.device.Token, d.agent.Token}), "neither token is there: the relay has only their hashes")
}

// answer completes an exchange whose request the phone has read: the phone responds, and the agent
// reports back.
func (d *agentknockDemo) answer(ctx context.Context, request *peer.Exchange, answer, report string) error {
	err := d.withTimeout(ctx, func(ctx context.Context) error {
		sent := d.desk.Respond(d.agent.ID, request.ID(), d.encrypt(answer))
		payload, err := request.Response(ctx)
		if err != nil {
			return err
		}
		return errors.Join(d.read(payload, answer), sent.Received(ctx), request.Complete(ctx, d.encrypt(report)))
	})
	if d.check(err, "the agent reads: %q, and the phone knows that it has", answer) != nil {
		return err
	}
	return d.check(d.arrived(ctx, request, peer.Completion, report), "Mia reads: %q", report)
}

// arrived waits for a message of an exchange on the phone, and compares it with what was said.
func (d *agentknockDemo) arrived(ctx context.Context, request *peer.Exchange, kind, want string) error {
	return d.withTimeout(ctx, func(ctx context.Context) error {
		in, err := driver.Await(ctx, d.inbox, "the "+kind, func(in peer.Incoming) bool { return in.RequestID == request.ID() && in.Kind == kind })
		if err != nil {
			return err
		}
		return d.read(in.Payload, want)
	})
}

// encrypt encrypts a text for the other side.
func (d *agentknockDemo) encrypt(text string) json.RawMessage {
	d.texts = append(d.texts, text)
	payload, _ := json.Marshal(d.aead.Seal(nil, nil, []byte(text), nil)) // never fails
	return payload
}

// read decrypts a payload and compares it with what was said.
func (d *agentknockDemo) read(payload json.RawMessage, want string) error {
	var ciphertext []byte
	if err := json.Unmarshal(payload, &ciphertext); err != nil {
		return err
	}
	text, err := d.aead.Open(nil, nil, ciphertext, nil)
	if err == nil && string(text) != want {
		err = fmt.Errorf("it reads %q", text)
	}
	return err
}

func (d *agentknockDemo) setState(ctx context.Context, state string) error {
	return d.withTimeout(ctx, func(ctx context.Context) error { return d.desk.SetClientState(ctx, d.agent.ID, state) })
}

// phoneOn opens the app on the phone, and waits until it has received its stored messages.
func (d *agentknockDemo) phoneOn(ctx context.Context) error {
	d.desk = d.device.Start(ctx, peer.DeskOptions{OnMessage: func(in peer.Incoming) { d.inbox.Put(in) }})
	return d.desk.CaughtUp(ctx)
}

func (d *agentknockDemo) phoneOff() {
	if d.desk != nil {
		d.desk.Stop()
		d.desk = nil
	}
}

func (d *agentknockDemo) agentOff() {
	if d.session != nil {
		d.session.Stop()
		d.session = nil
	}
}

// refusedWithStatus returns nil only if err is a refusal with the given HTTP status.
func refusedWithStatus(err error, status int) error {
	if no, ok := errors.AsType[*peer.Refusal](err); ok && no.Status == status {
		return nil
	}
	if err == nil {
		return errors.New("it was accepted")
	}
	return fmt.Errorf("it failed with an unexpected error: %w", err)
}
