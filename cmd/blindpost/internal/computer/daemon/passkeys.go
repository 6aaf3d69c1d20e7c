package daemon

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"os"
	"strings"
	"time"

	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/internal/app/card"
	"blindpost/internal/app/inbox"
	"blindpost/internal/app/passkey"
	"blindpost/shared/client/skald"
)

// A passkey lets a phone sign its approvals after a face, fingerprint or screen-lock check. To pin a passkey is to
// store its public key in this computer's settings, so that --verify accepts no other key from that phone.

// Passkey is a phone's passkey, as the settings store it. It holds no secret.
type Passkey struct {
	passkey.Key
	AddedAt time.Time `json:"added_at"`
}

// Enrolment is a passkey that a phone has made, and that waits for a wireVerdict.
type Enrolment struct {
	Digits, Origin string
	// Replaces says that the phone has a passkey already.
	Replaces bool
}

var enrolmentCard = card.Card{Type: card.Passkey, Title: "Add a passkey?", Blocks: []card.Block{{
	Type: card.Text,
	Text: "This computer can then ask for approvals that need your face, fingerprint or screen lock.\n\n" +
		"Add one only if you have just run the command for it. You will compare digits with that computer.",
}}}

// AddPasskey has a phone make a passkey, and pins it if confirm says so. It calls asked when nothing stands
// in the way of asking the phone. The context of confirm ends with the call.
func (c Client) AddPasskey(ctx context.Context, phone string, warn func(Warning), asked func(), confirm func(context.Context, Enrolment) bool) error {
	o := Options{Phones: []string{phone}, Warn: warn}
	call := &addPasskeyCall{callHeader: o.header(AnswerTime), delivery: o.delivery(), PasskeyOf: phone}
	conn, err := c.open(ctx, call)
	if err != nil {
		return err
	}
	defer conn.close()
	for {
		r, err := conn.next()
		switch {
		case err != nil:
			return sayIfUnknown(err)
		case r.Done:
			return nil
		case r.Warning != nil:
			call.warn(*r.Warning)
		case r.Phone != "":
			asked()
		case r.Enrolment != nil:
			asking, cancel := context.WithDeadline(ctx, call.Deadline)
			_ = conn.send(wireVerdict{Allow: confirm(asking, *r.Enrolment)}) // the next line says what has happened
			cancel()
		}
	}
}

// RemovePasskey unpins the passkey of a phone.
func (c Client) RemovePasskey(ctx context.Context, phone string) error {
	_, err := c.do(ctx, &removePasskeyCall{callHeader: within(controlTimeout), PasskeyOf: phone})
	return err
}

func (s *server) addPasskey(ctx context.Context, c caller, sess *session, call *addPasskeyCall) (wireReply, error) {
	options, err := s.options(c, sess, call.delivery)
	if err != nil {
		return wireReply{}, err
	}
	s.mu.Lock()
	settings := s.config.Settings
	s.mu.Unlock()
	if err := settings.checkAppHost(); err != nil {
		return wireReply{}, err
	}
	c.reply(wireReply{Phone: call.PasskeyOf})
	a, err := sess.inbox.Ask(ctx, inbox.Request{Options: options, Card: enrolmentCard, Confirm: true})
	if err != nil {
		return wireReply{}, err
	}
	if !a.Yes {
		sess.inbox.Confirm(a, inbox.Taken)
		return wireReply{}, fmt.Errorf("declined on %s", call.PasskeyOf)
	}
	err = c.confirmPasskey(ctx, Enrolment{Digits: a.Passkey.Digits(), Origin: a.Passkey.Origin, Replaces: s.passkey(a.From) != nil})
	if err == nil {
		err = s.pin(sess, a.From, &Passkey{Key: *a.Passkey, AddedAt: time.Now().UTC().Truncate(time.Second)})
	}
	if err != nil {
		sess.inbox.Confirm(a, inbox.Late)
		return wireReply{}, err
	}
	sess.inbox.Confirm(a, inbox.Taken)
	return wireReply{}, nil
}

// checkAppHost refuses an enrolment that the phone's browser would refuse, before the phone rings.
func (s Settings) checkAppHost() error {
	app, err := url.Parse(cmp.Or(s.AppURL, s.PublicURL, s.Relay))
	if err != nil {
		return fmt.Errorf("failed to read the app's address: %w", err)
	}
	if err := passkey.CheckHost(app.Hostname()); err != nil {
		return fmt.Errorf("the app is at %s, but %w: give the relay a name with `blindpost move --relay wss://NAME`, and pair the phone again",
			app.Hostname(), err)
	}
	return nil
}

func (c caller) confirmPasskey(ctx context.Context, e Enrolment) error {
	c.reply(wireReply{Enrolment: &e})
	select {
	case v := <-c.verdicts:
		if v.Allow && ctx.Err() == nil {
			return nil
		}
	case <-ctx.Done():
	}
	return errors.New("the digits were not confirmed, so the passkey is not added")
}

func (s *server) removePasskey(sess *session, name string) error {
	p, ok := s.byName(sess, name)
	switch {
	case !ok:
		return fmt.Errorf("no phone is called %q: `blindpost phones` lists them", name)
	case p.Passkey == nil:
		return fmt.Errorf("%s has no passkey", name)
	}
	return s.pin(sess, p.Key, nil)
}

// passkey returns nil for a phone that has none.
func (s *server) passkey(phone skald.PublicKey) *Passkey {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.config.Passkeys[phone]
}

// pin stores a phone's passkey, or removes it if pinned is nil, and then tells the inbox.
func (s *server) pin(sess *session, phone skald.PublicKey, pinned *Passkey) error {
	s.passkeysMu.Lock()
	defer s.passkeysMu.Unlock()
	if pinned == nil && s.passkey(phone) == nil {
		return nil
	}
	if pinned != nil {
		if err := s.checkOwner(sess, phone, pinned.Key); err != nil {
			return err
		}
	}
	err := s.changeConfig(func(c *config) {
		all := map[skald.PublicKey]*Passkey{}
		maps.Copy(all, c.Passkeys)
		all[phone] = pinned
		maps.DeleteFunc(all, func(_ skald.PublicKey, p *Passkey) bool { return p == nil })
		c.Passkeys = all
	})
	s.loadPasskeys(sess)
	return err
}

// checkOwner refuses a passkey whose phone has been removed meanwhile, or that another phone has too.
func (s *server) checkOwner(sess *session, phone skald.PublicKey, key passkey.Key) error {
	isPaired := false
	for _, p := range s.phones(sess) {
		if p.Key == phone {
			isPaired = true
		} else if p.Passkey != nil && bytes.Equal(p.Passkey.PublicKey, key.PublicKey) {
			return fmt.Errorf("this is the passkey of %s, and each phone must have its own", p.Name)
		}
	}
	if !isPaired {
		return errors.New("the phone is no longer paired")
	}
	return nil
}

// loadPasskeys gives the inbox the passkeys of the settings.
func (s *server) loadPasskeys(sess *session) {
	phones := s.phones(sess)
	sess.inbox.Update(func(m *inbox.Machine, _ time.Time) {
		for _, p := range phones {
			if p.Passkey == nil {
				m.SetPasskey(p.Key, nil)
			} else {
				m.SetPasskey(p.Key, &p.Passkey.Key)
			}
		}
	})
}

// describePasskey words the warnings about passkeys.
func describePasskey(p Place, w inbox.Warning, phone string) string {
	if w.Problem == inbox.Unverified {
		return fmt.Sprintf("a yes from %s was refused: %s", phone, terminal.SanitizeLine(w.Reason))
	}
	settings, _ := p.Settings() // the process would not run without them
	if err := settings.checkAppHost(); err != nil {
		return fmt.Sprintf("%s has no passkey, so it can only reject: %v", phone, err)
	}
	if p.IsSecret() {
		return fmt.Sprintf("%s has no passkey, so it can only reject: add one in the state that was exported, and export that again", phone)
	}
	words := []string{"add-passkey", phone}
	if strings.HasPrefix(phone, "-") {
		words = []string{"add-passkey", "--", phone}
	}
	return fmt.Sprintf("%s has no passkey, so it can only reject: add one with `%s`", phone, p.command(os.Environ(), "phones", words...))
}
