package aelos

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"blindpost/shared/gateway"
)

// Payload frames are written in hex here. The first byte is the type: 01 snapshot, 02 command, 03
// result, 04 identify. Between relay and boat, the viewer's tag (a four-byte id) follows. Then come an
// eight-byte counter and the ciphertext.

func TestKinds(t *testing.T) {
	long := strings.Repeat("x", 12)
	for _, tt := range []struct {
		frame  string
		tagged bool
		want   string
	}{
		{"\x01" + long, true, kindSnapshot}, {"\x02" + long, true, kindCommand},
		{"\x03" + long, true, kindResult}, {"\x04" + long, true, kindIdentify},
		{"\x00" + long, true, kindUndecodable}, {"\x05" + long, true, kindUndecodable}, {"{" + long, true, kindUndecodable},
		{"\xff" + long, true, kindUndecodable}, {"", true, kindUndecodable}, {"\x01", true, kindUndecodable},
		{"\x01" + long[:11], true, kindUndecodable}, {"\x02" + long[:8], false, kindCommand},
		{"\x02" + long[:7], false, kindUndecodable}, {"", false, kindUndecodable},
	} {
		if got := kindOf([]byte(tt.frame), tt.tagged); got != tt.want {
			t.Errorf("kindOf(%x, %v) = %s, want %s", tt.frame, tt.tagged, got, tt.want)
		}
	}
}

func TestTags(t *testing.T) {
	if got, ok := parseTag("00ff10ab"); !ok || got != (tag{0, 0xff, 0x10, 0xab}) || got.String() != "00ff10ab" {
		t.Errorf("parseTag(00ff10ab) = %v, %v, want 00ff10ab, true", got, ok)
	}
	for _, bad := range []string{"", "00ff10a", "00ff10abc", "00FF10AB", "00ff10ag", "0x00ff10", "        ", "00ff\x0010a"} {
		if got, ok := parseTag(bad); ok {
			t.Errorf("parseTag(%q) = %v, want it rejected", bad, got)
		}
	}
}

// A forwarded frame differs from the received one only in the tag, and the input buffer is left unchanged.
func FuzzSplice(f *testing.F) {
	f.Add([]byte("\x01tagscounter!ciphertext"))
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, tagged := range []bool{true, false} {
			if kindOf(b, tagged) == kindUndecodable {
				continue
			}
			before := bytes.Clone(b)
			boom := errors.New("boom")
			if tagged {
				var out []byte
				if err := withoutTag(b, func(o []byte) error { out = bytes.Clone(o); return boom }); err != boom {
					t.Fatal(err)
				}
				if want := append([]byte{before[0]}, before[5:]...); !bytes.Equal(out, want) {
					t.Fatalf("withoutTag(%x) = %x, want %x", before, out, want)
				}
				_ = withTag(tagOf(b), out, func(back []byte) error {
					if !bytes.Equal(back, before) {
						t.Fatalf("removing and adding the tag changed %x to %x", before, back)
					}
					return nil
				})
			} else {
				_ = withTag(tag{1, 2, 3, 4}, b, func(o []byte) error {
					if o[0] != before[0] || tagOf(o) != (tag{1, 2, 3, 4}) || !bytes.Equal(o[5:], before[1:]) {
						t.Fatalf("withTag(%x) = %x, want 01020304 inserted after the first byte", before, o)
					}
					return nil
				})
			}
			if !bytes.Equal(b, before) {
				t.Fatalf("%x was changed to %x", before, b)
			}
		}
	})
}

func FuzzControl(f *testing.F) {
	for _, s := range []string{
		`{"t":"hello","proto":2,"role":"boat","token":"x"}`, `{"t":"hs1","vs":"","e":"x"}`, `{"t":"hs2","vs":"00000000","e":"x","s":"y"}`,
		`{"t":"ping"}`, `{"t":"ping","t":"pong"}`, `{"t":1}`, `[]`, `null`, `{"t":"\ud800"}`, strings.Repeat("[", 20000),
	} {
		f.Add([]byte(s))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		c, err := parseControl(b)
		if err != nil {
			if c != (control{}) {
				t.Errorf("parseControl = %+v, %v, want a zero value with an error", c, err)
			}
			return
		}
		switch c.t {
		case typeHello, typeHs1, typeHs2, typeWelcome, typeError, typeViewers, typeBoatStatus, typeRelayResult, typePing, typePong:
		default:
			t.Errorf("parseControl accepted the unknown type %q", c.t)
		}
		if c.proto != 0 && c.proto != 1 && c.proto != 2 {
			t.Errorf("parseControl accepted the unknown version %d", c.proto)
		}
	})
}

func TestControlKeepsText(t *testing.T) {
	for _, e := range []string{`AAA`, ``, `<&>\u2028é\"\\`, `\u0000`, strings.Repeat("A", 60000)} {
		c, err := parseControl([]byte(`{"t":"hs2","vs":"00000000","e":"` + e + `","s":"x","later":[1]}`))
		if err != nil {
			t.Fatal(err)
		}
		f, err := encode(handshakeFrame{t: typeHs2, vs: c.vs, e: c.e, s: c.s})
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(e, "<") && !strings.Contains(string(f.Data), "<&>") {
			t.Errorf("encode = %s, want no HTML escapes", f.Data)
		}
		again, err := parseControl(f.Data)
		if err != nil || again != c {
			t.Errorf("%.40q became %.40q, %v, want it unchanged", c.e, again.e, err)
		}
	}
}

// A frame that no recipient can use is dropped and counted, and its sender stays connected.
func TestFramesThatAreDropped(t *testing.T) {
	runScenario(t, func(w *world) {
		boat := w.boat(2)
		v := w.controller()
		old := w.viewer(1)
		a, one := w.tagOf(v), w.tagOf(old)
		for _, l := range []*peerLink{boat, v, old} {
			l.got()
		}
		const rest = "0000000000000001aabb"
		for _, bad := range []string{"", "01", "01" + a, "01" + a + "00000000000001", "00" + a + rest, "05" + a + rest, "7b" + a + rest, "ff" + a + rest} {
			boat.send(unhex(t, bad))
		}
		w.wantDropped(dropUndecodable, 8)
		for _, bad := range []string{"", "02", "02" + "00000000000001", "00" + rest, "05" + rest, "ff" + rest} {
			v.send(unhex(t, bad))
		}
		w.wantDropped(dropUndecodable, 14)
		nobody := unhex(t, a)
		nobody[3] ^= 1
		boat.send(unhex(t, fmt.Sprintf("01%x", nobody)+rest))
		boat.send(unhex(t, fmt.Sprintf("03%x", nobody)+rest))
		boat.say(`{"t":"hs2","vs":"%x","e":"","s":""}`, nobody)
		w.wantDropped(dropNotFound, 3)
		boat.say(`{"t":"hs2","vs":%q,"e":"","s":""}`, strings.ToUpper("abcdef12"))
		w.wantDropped(dropUndecodable, 15)
		boat.send(unhex(t, "03"+one+rest)) // version 1 has no results
		w.wantDropped(dropProto, 1)
		for _, l := range []*peerLink{boat, v, old} {
			l.want()
			l.wantOpen()
		}
	})
}

// A frame of 64 KiB is forwarded, and a larger one closes its sender's connection.
func TestLargeFrames(t *testing.T) {
	runScenario(t, func(w *world) {
		boat := w.boat(2)
		v := w.controller()
		a := w.tagOf(v)
		boat.got()
		v.got()
		frame := append(unhex(t, "01"+a), make([]byte, 64<<10-5)...)
		boat.send(frame)
		v.want("01" + strings.Repeat("00", 64<<10-5))
		v.send(append([]byte{2}, make([]byte, 64<<10-1)...))
		boat.want("02" + a + strings.Repeat("00", 64<<10-1))
		boat.send(append(frame, 0))
		boat.want(`{"t":"error","code":"limit","msg":"the frame is larger than allowed"}`)
		boat.wantClosed(gateway.CloseTooLarge)
		boat.hangUp()
		v.want(offline)
		e := v.event(nil, false) // our own front reports an oversized frame without reading it
		e.Oversize = true
		e.Size = 1 << 40
		if _, err := v.n.core.Frame(context.Background(), e); err != nil {
			t.Fatal(err)
		}
		v.want(`{"t":"error","code":"limit","msg":"the frame is larger than allowed"}`)
		v.wantClosed(gateway.CloseTooLarge)
		w.wantDropped(dropTooLarge, 2)

		unauthenticated := w.dial()
		e = unauthenticated.event(nil, true)
		e.Oversize = true
		e.Size = 1 << 20
		if _, err := unauthenticated.n.core.Frame(context.Background(), e); err != nil {
			t.Fatal(err)
		}
		unauthenticated.wantClosed(gateway.CloseTooLarge)
	})
}

// A command reaches a boat only from a controller, and only a boat that knows commands;
// every other command is answered.
func TestCommands(t *testing.T) {
	const command, identify = "02" + "0000000000000001aabb", "04" + "0000000000000001aabb"
	for name, tt := range map[string]struct {
		boat    int // protocol version; 0 if the boat is offline
		claims  map[string]any
		setting string
		answer  string // "" if the command is forwarded
		drop    string
	}{
		"controller":           {2, map[string]any{"ctl": true}, "", "", ""},
		"viewer":               {2, nil, "", notYours, dropRole},
		"ctl is false":         {2, map[string]any{"ctl": false}, "", notYours, dropRole},
		"ctl is a text":        {2, map[string]any{"ctl": "true"}, "", notYours, dropRole},
		"ctl is a number":      {2, map[string]any{"ctl": 1}, "", notYours, dropRole},
		"another spelling":     {2, map[string]any{"roles": []string{"x", "controller"}}, "roles=controller", "", ""},
		"not in that spelling": {2, map[string]any{"ctl": true}, "roles=controller", notYours, dropRole},
		"boat of version 1":    {1, map[string]any{"ctl": true}, "", noCommand, dropProto},
		"boat away":            {0, map[string]any{"ctl": true}, "", noReach, dropOffline},
	} {
		t.Run(name, func(t *testing.T) {
			runScenario(t, func(w *world) {
				var boat *peerLink
				if tt.boat > 0 {
					boat = w.boat(tt.boat)
				}
				claims := viewerClaims("org", "boat")
				maps.Copy(claims, tt.claims)
				v := w.dial().hello("viewer", 2, claims)
				a := w.tagOf(v)
				v.got()
				if boat != nil {
					boat.got()
				}
				v.send(unhex(t, command))
				v.send(unhex(t, identify))
				if tt.answer == "" {
					boat.want("02"+a+command[2:], "04"+a+identify[2:])
					v.want()
				} else {
					v.want(tt.answer)        // only one, because identify gets no answer
					if tt.drop == dropRole { // the role restricts only commands
						boat.want("04" + a + identify[2:])
						w.wantDropped(tt.drop, 1)
					} else {
						w.wantDropped(tt.drop, 2)
						if boat != nil {
							boat.want()
						}
					}
				}
				v.wantOpen()
			}, func(o *worldOptions) {
				if tt.setting != "" {
					c, err := ParseController(tt.setting)
					if err != nil {
						t.Fatal(err)
					}
					o.ctl = c
				}
			})
		})
	}
}

// Every viewer of version 2 may send identify. Its role restricts only commands.
func TestIdentifyIsOpenToEveryViewer(t *testing.T) {
	const rest = "0000000000000001aabb"
	runScenario(t, func(w *world) {
		boat := w.boat(2)
		v := w.viewer(2)
		a := w.tagOf(v)
		boat.got()
		v.got()
		v.send(unhex(t, "04"+rest))
		boat.want("04" + a + rest)
		v.send(unhex(t, "02"+rest))
		boat.want()
		v.want(notYours)
		w.wantDropped(dropRole, 1)
		old := w.viewer(1)
		old.got()
		boat.got()
		old.send(unhex(t, "04"+rest))
		old.wantClosed(gateway.ClosePolicy)
	})
}

// A boat that sends too many snapshots loses snapshots, and nothing else. What is not a
// snapshot has a limit of its own.
func TestBoatOverItsRateLosesSnapshotsOnly(t *testing.T) {
	runScenario(t, func(w *world) {
		boat := w.boat(2)
		v := w.controller()
		a := w.tagOf(v)
		boat.got()
		v.got()
		for range 20 {
			boat.send(unhex(t, "01"+a+"0000000000000001"))
		}
		if got := v.got(); len(got) != 5 {
			t.Errorf("the viewer received %d snapshots, want 5", len(got))
		}
		boat.send(unhex(t, "03"+a+"0000000000000001"))
		boat.say(`{"t":"hs2","vs":%q,"e":"x","s":"y"}`, a)
		boat.say(`{"t":"ping"}`)
		boat.say(`{"t":"pong"}`)
		v.want("030000000000000001", `{"t":"hs2","vs":"`+a+`","e":"x","s":"y"}`)
		boat.want(`{"t":"pong"}`)
		boat.wantOpen()
		boat.send(unhex(t, "0a"+a+"0000000000000001")) // of no known type
		boat.wantOpen()
		w.wantDropped(dropUndecodable, 1)
		w.wantDropped(dropRate, 15)
		boat.say(`{"t":"ping"}`)
		boat.say(`{"t":"ping"}`)
		boat.want(`{"t":"pong"}`, `{"t":"pong"}`)
		boat.say(`{"t":"ping"}`)
		boat.wantClosed(gateway.CloseTryLater)
	}, func(o *worldOptions) { o.limits = func(l *Limits) { l.BoatFrames = 5 } })
}

// Beyond their rate limits, commands are refused and snapshots are dropped. Results and pings close
// the sender's connection.
func TestRates(t *testing.T) {
	limits := func(o *worldOptions) {
		o.limits = func(l *Limits) {
			l.BoatFrames = 5
			l.ViewerFrames = 3
			l.Commands = 2
		}
	}
	const command = "02" + "0000000000000001aabb"
	runScenario(t, func(w *world) {
		boat := w.boat(2)
		v := w.controller()
		a := w.tagOf(v)
		boat.got()
		v.got()
		for range 3 {
			v.send(unhex(t, command))
		}
		v.want(tooMany)
		v.send(unhex(t, "04"+command[2:]))
		v.want()
		if got := boat.got(); len(got) != 2 {
			t.Errorf("the boat received %q, want 2 commands", got)
		}
		w.wantDropped(dropRate, 2)
		for range 7 {
			boat.send(unhex(t, "01"+a+"0000000000000001"))
		}
		if got := v.got(); len(got) != 5 {
			t.Errorf("the viewer received %d snapshots, want 5", len(got))
		}
		w.wantDropped(dropRate, 4)
		boat.wantOpen()
		time.Sleep(time.Minute)
		boat.send(unhex(t, "01"+a+"0000000000000001"))
		v.send(unhex(t, command))
		v.want("010000000000000001")
		boat.want("02" + a + command[2:])
		for range 5 {
			boat.send(unhex(t, "03"+a+"0000000000000001"))
		}
		boat.wantOpen()
		boat.send(unhex(t, "03"+a+"0000000000000001")) // must not be dropped silently
		boat.wantClosed(gateway.CloseTryLater)
		boat.hangUp()
		v.got()
		for range 4 {
			v.say(`{"t":"ping"}`)
		}
		v.want(`{"t":"pong"}`, `{"t":"pong"}`, `{"t":"pong"}`, `{"t":"error","code":"limit","msg":"too many frames on this connection"}`)
		v.wantClosed(gateway.CloseTryLater)
	}, limits)
	runScenario(t, func(w *world) { // a frame that is delivered again counts once
		boat := w.boat(2)
		v := w.controller()
		boat.got()
		v.got()
		for i := range 2 {
			e := v.event(unhex(t, command), false)
			for node := range 3 {
				if _, err := w.nodes[node].core.Frame(context.Background(), e); err != nil {
					t.Fatal(err)
				}
			}
			if got := boat.got(); len(got) != 3 {
				t.Errorf("command %d: the boat received %q, want 3 copies", i, got)
			}
		}
		v.want()
	}, limits, functions)
}

// A viewer that reads slowly loses snapshots; a result reaches it all the same, and
// the others do not notice.
func TestSlowViewer(t *testing.T) {
	runScenario(t, func(w *world) {
		boat := w.boat(2)
		slow := w.controller()
		quick := w.viewer(2)
		a, b := w.tagOf(slow), w.tagOf(quick)
		slow.got()
		quick.got()
		slow.mu.Lock()
		slow.slow = true
		slow.mu.Unlock()
		for range 3 {
			boat.send(unhex(t, "01"+a+"0000000000000001"))
			boat.send(unhex(t, "01"+b+"0000000000000001"))
		}
		boat.send(unhex(t, "03"+a+"0000000000000002"))
		slow.want("030000000000000002")
		quick.want("010000000000000001", "010000000000000001", "010000000000000001")
		w.wantDropped(dropSlow, 3)
		slow.wantOpen()
	})
}

// A failed post of a snapshot must not cost the boat its connection. A failed post of a result
// returns an error, so that the front redelivers the frame.
func TestFrontThatFails(t *testing.T) {
	runScenario(t, func(w *world) {
		boat := w.boat(2)
		v := w.controller()
		a := w.tagOf(v)
		v.got()
		v.mu.Lock()
		v.broken = errors.New("throttled")
		v.stuck = v.broken // throttling applies to all calls
		v.mu.Unlock()
		boat.send(unhex(t, "01"+a+"0000000000000001"))
		w.wantDropped(dropLost, 1)
		if err := boat.sendErr(unhex(t, "03"+a+"0000000000000001"), false); err == nil {
			t.Error("Frame(result) = nil although the post failed, want an error")
		}
		v.mu.Lock()
		v.broken = gateway.ErrTooLarge
		v.mu.Unlock()
		boat.send(unhex(t, "03"+a+"0000000000000001"))
		w.wantDropped(dropTooLarge, 1)
		boat.mu.Lock()
		boat.broken = gateway.ErrTooLarge
		boat.mu.Unlock()
		v.mu.Lock()
		v.broken = nil
		v.mu.Unlock()
		v.send(unhex(t, "020000000000000001"))
		v.want(`{"t":"result","id":0,"statusCode":503,"message":"the command is too large for the boat's connection"}`)
	})
}

// A snapshot is spliced in place.
func TestSpliceAllocatesNothing(t *testing.T) {
	data := append([]byte{typeSnapshot}, make([]byte, 64<<10)...)
	var out []byte
	if n := testing.AllocsPerRun(100, func() {
		_ = withoutTag(data, func(b []byte) error { out = b; return nil })
	}); n != 0 {
		t.Errorf("withoutTag made %v allocations, want 0", n)
	}
	if &out[0] != &data[tagSize] {
		t.Error("the frame was copied")
	}
}
