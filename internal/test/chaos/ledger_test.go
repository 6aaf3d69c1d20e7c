package chaos

import (
	"strings"
	"testing"
)

// The ledger reports lost, reordered and invented messages. It allows a stored message to be repeated
// on a new connection until it is confirmed. The first argument of Arrive numbers the connection.
func TestLedger(t *testing.T) {
	const from, to = 1, 2
	stored := func(n uint32) Message { return Message{From: from, To: to, N: n} }
	live := func(n uint32) Message { return Message{From: from, To: to, N: n, Live: true} }
	cases := []struct {
		name string
		tell func(b *Ledger) // after 1, 2 and 4 were written as stored and 3 as live
		want string          // text of the one expected fault; empty if none is expected
	}{
		{"all is well", func(b *Ledger) {
			b.accept(stored(1), stored(2))
			b.Arrive(1, stored(1))
			b.Arrive(1, stored(2))
			b.Arrive(1, live(3))
		}, ""},
		{"what was accepted is lost", func(b *Ledger) {
			b.accept(stored(1), stored(2))
			b.Arrive(1, stored(1))
		}, "stored message 2 from 1 to 2 was accepted and is lost"},
		{"what was not accepted may be lost", func(b *Ledger) { b.Arrive(1, stored(2)) }, ""},
		{"what was not accepted may arrive", func(b *Ledger) { b.Arrive(1, stored(1)) }, ""},
		{"unconfirmed, it may come again on the next connection", func(b *Ledger) {
			b.Arrive(1, stored(1))
			b.Arrive(1, stored(2))
			b.Arrive(2, stored(1))
			b.Arrive(2, stored(2))
		}, ""},
		{"but not on the same", func(b *Ledger) {
			b.Arrive(1, stored(1))
			b.Arrive(1, stored(1))
		}, "comes after number 1 on one connection"},
		{"nor when it was confirmed", func(b *Ledger) {
			b.Arrive(1, stored(1))
			b.confirm(stored(1))
			b.Arrive(2, stored(1))
		}, "although it was confirmed"},
		{"a live one comes once", func(b *Ledger) {
			b.Arrive(1, live(3))
			b.Arrive(2, live(3))
		}, "comes twice"},
		{"a later one overtakes", func(b *Ledger) {
			b.Arrive(1, stored(2))
			b.Arrive(2, stored(1))
		}, "comes after number 2 was read"},
		{"a live one overtakes", func(b *Ledger) {
			b.Arrive(1, live(3))
			b.Arrive(2, stored(2))
		}, "comes after number 3 was read"},
		{"order holds among repetitions too", func(b *Ledger) {
			b.Arrive(1, stored(1))
			b.Arrive(1, stored(2))
			b.Arrive(2, stored(2))
			b.Arrive(2, stored(1))
		}, "stored message 1 from 1 to 2 comes after number 2 on one connection"},
		{"nobody sent it", func(b *Ledger) { b.Arrive(1, stored(5)) }, "was never sent"},
		{"nobody sent it here", func(b *Ledger) { b.Arrive(1, Message{From: 2, To: 1, N: 1}) }, "was never sent"},
		{"number 0 does not exist", func(b *Ledger) { b.Arrive(1, stored(0)) }, "was never sent"},
		{"the class has changed", func(b *Ledger) { b.Arrive(1, live(1)) }, "was never sent"},
		{"a live one cannot be accepted", func(b *Ledger) { b.accept(live(3)) }, "cannot be accepted"},
		{"an expected live one is lost", func(b *Ledger) { b.Expect(live(3)) }, "live message 3 from 1 to 2 was accepted and is lost"},
		{"a revoked recipient misses nothing", func(b *Ledger) {
			b.accept(stored(1), stored(2))
			b.Arrive(1, stored(1))
			b.forget(to)
		}, ""},
		{"and gets nothing", func(b *Ledger) {
			b.accept(stored(1))
			b.forget(to)
			b.Arrive(1, stored(1))
		}, "was never sent"},
		{"another one does", func(b *Ledger) {
			b.accept(stored(1))
			b.forget(from)
		}, "is lost"},
		{"others may blame", func(b *Ledger) { b.ReportFault("%s", "the network") }, "the network"},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			b := NewLedger()
			for n, isLive := range []bool{false, false, true, false} {
				if l := b.Write(from, to, isLive); int(l.N) != n+1 || l.Live != isLive {
					t.Fatalf("Write = %v, want number %d with live=%v", l, n+1, isLive)
				}
			}
			c.tell(b)
			_, faults := b.Audit()
			switch {
			case c.want == "" && len(faults) > 0:
				t.Errorf("Audit found %q, want no fault", faults)
			case c.want != "" && (len(faults) != 1 || !strings.Contains(faults[0], c.want)):
				t.Errorf("faults: %q, want only %q", faults, c.want)
			}
		})
	}
}

func TestLedgerCounts(t *testing.T) {
	b := NewLedger()
	var all []Message
	for range 100 {
		all = append(all, b.Write(1, 2, false))
	}
	b.Write(1, 2, true)
	b.accept(all...)
	b.accept(all...) // said twice, counted once
	for _, l := range all[:10] {
		b.Arrive(1, l)
	}
	for _, l := range all[:5] {
		b.Arrive(2, l)
	}
	sum, faults := b.Audit()
	if want := (Totals{Sent: 101, Accepted: 100, Arrived: 10, Repeated: 5, Live: 1}); sum != want {
		t.Errorf("totals %+v, want %+v", sum, want)
	}
	if n, _ := b.missing(); n != 90 {
		t.Errorf("%d are missing, want 90", n)
	}
	if len(faults) != maxFaults+1 || !strings.Contains(faults[maxFaults], "70 more are lost") {
		t.Errorf("Audit found %q, want %d faults and a count of the other 70", faults, maxFaults)
	}
}

// Decoding detects a change in any byte of a message.
func TestPress(t *testing.T) {
	p := newPayloadCodec()
	want := Message{From: 7, To: 9, N: 11, Live: true}
	for _, size := range []int{minMessageSize, 64, 100, 5000} {
		ciphertext, nonce := p.encode(want, size)
		if len(ciphertext) != size || len(nonce) != nonceSize {
			t.Fatalf("encode returned %d and %d bytes, want %d and %d", len(ciphertext), len(nonce), size, nonceSize)
		}
		if l, err := p.decode(ciphertext, nonce); err != nil || l != want {
			t.Fatalf("decode = %v, %v, want %v", l, err, want)
		}
		for i := range ciphertext {
			ciphertext[i] ^= 1
			if _, err := p.decode(ciphertext, nonce); err == nil {
				t.Fatalf("decode missed a change in byte %d of %d", i, size)
			}
			ciphertext[i] ^= 1
		}
		for i := range nonce {
			nonce[i] ^= 1
			if _, err := p.decode(ciphertext, nonce); err == nil {
				t.Fatalf("decode missed a change in byte %d of the nonce", i)
			}
			nonce[i] ^= 1
		}
		if _, err := p.decode(ciphertext[:size-1], nonce); err == nil {
			t.Error("decode accepted a truncated ciphertext")
		}
		if _, err := newPayloadCodec().decode(ciphertext, nonce); err == nil {
			t.Error("decode accepted a message of another codec")
		}
	}
	if _, err := p.decode(nil, nil); err == nil {
		t.Error("decode accepted empty input")
	}
}
