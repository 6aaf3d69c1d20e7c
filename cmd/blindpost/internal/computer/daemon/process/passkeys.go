package process

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
	"blindpost/cmd/blindpost/internal/computer/daemon/statefile"
	"blindpost/internal/app/card"
	"blindpost/internal/app/inbox"
	"blindpost/internal/app/passkey"
	"blindpost/shared/client/skald"
)

// A passkey lets a phone sign its approvals after a face, fingerprint or screen-lock check. To pin a passkey is to
// store its public key in this computer's settings, so that --verify accepts no other key from that phone.

var enrolmentCard = card.Card{Type: card.Passkey, Title: "Add a passkey?", Blocks: []card.Block{{
	Type: card.Text,
	Text: "This computer can then ask for approvals that need your face, fingerprint or screen lock.\n\n" +
		"Add one only if you have just run the command for it. You will compare digits with that computer.",
}}}

func (s *server) addPasskey(ctx context.Context, c caller, sess *session, call *ipc.AddPasskeyCall) (ipc.Reply, error) {
	options, err := s.options(c, sess, call.Delivery)
	if err != nil {
		return ipc.Reply{}, err
	}
	s.mu.Lock()
	settings := s.config.Settings
	s.mu.Unlock()
	if err := settings.CheckAppHost(); err != nil {
		return ipc.Reply{}, err
	}
	c.reply(ipc.Reply{Phone: call.PasskeyOf})
	a, err := sess.inbox.Ask(ctx, inbox.Request{Options: options, Card: enrolmentCard, Confirm: true})
	if err != nil {
		return ipc.Reply{}, err
	}
	if !a.Yes {
		sess.inbox.Confirm(a, inbox.Taken)
		return ipc.Reply{}, fmt.Errorf("declined on %s", call.PasskeyOf)
	}
	err = c.confirmPasskey(ctx, ipc.Enrolment{Digits: a.Passkey.Digits(), Origin: a.Passkey.Origin, Replaces: s.passkey(a.From) != nil})
	if err == nil {
		err = s.pin(sess, a.From, &statefile.Passkey{Key: *a.Passkey, AddedAt: time.Now().UTC().Truncate(time.Second)})
	}
	if err != nil {
		sess.inbox.Confirm(a, inbox.Late)
		return ipc.Reply{}, err
	}
	sess.inbox.Confirm(a, inbox.Taken)
	return ipc.Reply{}, nil
}

func (c caller) confirmPasskey(ctx context.Context, e ipc.Enrolment) error {
	c.reply(ipc.Reply{Enrolment: &e})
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
func (s *server) passkey(phone skald.PublicKey) *statefile.Passkey {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.config.Passkeys[phone]
}

// pin stores a phone's passkey, or removes it if pinned is nil, and then tells the inbox.
func (s *server) pin(sess *session, phone skald.PublicKey, pinned *statefile.Passkey) error {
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
	err := s.changeConfig(func(c *statefile.Config) {
		all := map[skald.PublicKey]*statefile.Passkey{}
		maps.Copy(all, c.Passkeys)
		all[phone] = pinned
		maps.DeleteFunc(all, func(_ skald.PublicKey, p *statefile.Passkey) bool { return p == nil })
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
