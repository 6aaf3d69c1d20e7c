package scenarios

import (
	"bytes"
	"encoding/hex"
	"os"
	"path/filepath"
	"testing"
	"time"

	"blindpost/internal/test/skald/rawpeer"
	"blindpost/internal/test/util/shortform"
)

// Confirmed, revoked and expired data is erased from the database file within two minutes, or at
// shutdown if that comes first.
func TestSection11_WhatIsGoneIsNotInTheFile(t *testing.T) {
	shortform.Skip(t)
	inShortDays(t, func(t *testing.T, w *world) {
		content := func() []byte {
			t.Helper()
			b, err := os.ReadFile(filepath.Join(w.Cfg.DataDir, "blindpost.db"))
			if err != nil {
				t.Fatal(err)
			}
			return b
		}
		type secret struct {
			what string
			raw  []byte
		}
		var token, address = map[*member][]secret{}, map[*member][]secret{}
		of := func(what string, ps []rawpeer.Content) (all []secret) {
			for _, p := range ps {
				// Every part of a payload, as a page may hold the middle of it alone.
				for c := p.Ciphertext; len(c) >= 32; c = c[min(len(c), 512):] {
					all = append(all, secret{what, c[:32]})
				}
				all = append(all, secret{what + " (nonce)", p.Nonce})
			}
			return all
		}
		present := func(when string, want bool, all ...secret) {
			t.Helper()
			file := content()
			found := 0
			for _, s := range all {
				if bytes.Contains(file, s.raw) {
					found++
					if !want {
						t.Errorf("%s: %s is in the file", when, s.what)
					}
				}
			}
			if want && found != len(all) {
				t.Errorf("%s: %d of %d secrets are in the file, want all, or the later checks prove nothing", when, found, len(all))
			}
		}
		h, agent := w.namespaceWith(8)
		for _, m := range h.phones {
			token[m] = []secret{{m.Name + "'s push token", []byte(m.Token)}}
			address[m] = []secret{{m.Name + "'s address", m.Pub}, {m.Name + "'s address in hex", []byte(hex.EncodeToString(m.Pub))}}
		}
		stays := h.phones[0]
		reads := h.phones[1]
		revoked := h.phones[2:]
		kept := w.messages(5, 3000)
		read := w.messages(20, 3000)
		for _, p := range kept {
			agent.post(stays, p)
		}
		for _, p := range read {
			agent.post(reads, p)
		}
		var purged []secret
		for _, m := range revoked {
			ps := w.messages(10, 3000)
			w.Sleep(time.Minute) // resets the connection's rate limit
			for _, p := range ps {
				agent.post(m, p)
			}
			purged = append(append(purged, of("a purged payload", ps)...), token[m]...)
		}
		w.Settle()
		present("before", true, append(append(append(purged, of("kept", kept)...), of("read", read)...), token[stays]...)...)

		phone := reads.connect()
		phone.WantMessages(h.agent, read...)
		phone.close()
		agent.WantOnline(reads)
		agent.WantOffline(reads)
		h.phones = h.phones[:2]
		h.authorize(agent)
		w.Settle()
		w.Sleep(2 * time.Minute)
		present("after a revocation", false, append(purged, of("a confirmed payload", read)...)...)
		present("after a revocation", true, append(append(of("kept", kept), token[stays]...), token[reads]...)...)

		late := w.messages(10, 3000) // written and confirmed within a minute, then a stop
		for _, p := range late {
			agent.post(reads, p)
		}
		w.Settle()
		present("before the stop", true, of("late", late)...)
		phone = reads.connect()
		phone.WantMessages(h.agent, late...)
		w.Loud = true // a push is under way when the relay stops
		w.Shutdown(0)
		present("after the stop", false, of("a payload confirmed just before the stop", late)...)
		present("after the stop", true, of("kept", kept)...)
		w.Open()

		h.agent.connect()
		w.Sleep(7*shortDay + 2*time.Minute)
		present("after a week", false, of("an expired payload", kept)...)
		agent = h.agent.connect()
		h.phones = h.phones[:1]
		h.authorize(agent) // a revocation removes the traces of earlier ones
		w.Sleep(2 * time.Minute)
		for _, m := range revoked {
			present("after the next revocation", false, address[m]...)
		}
		agent.close()
		w.Sleep(8 * shortDay)
		present("when the namespace has ended", false, append(append(token[stays], address[stays]...), address[reads]...)...)
	})
}
