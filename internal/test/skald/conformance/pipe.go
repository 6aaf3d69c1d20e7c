package conformance

import (
	"bytes"
	"crypto/sha256"
	"net/http"
	"strings"
	"testing"

	"blindpost/internal/test/skald/rawpeer"
	"blindpost/internal/test/suite"
)

// A pipe joins two connections to /v1/pipe. Its scenarios follow skald-notes.md ("Pipe") and the
// tests of the published relay.

var pipes = suite.Need("pipes", func(t Target) bool { return !t.NoPipes })

var pipe = []scenario{
	{Name: "Pipe_BytesBothWays", Needs: pipes, Run: pipeBytes},
	{Name: "Pipe_AsThePublishedAgentWritesIt", Needs: pipes, Run: pipeArrays},
	{Name: "Pipe_WhatComesBeforeTheOtherSideWaits", Needs: pipes, Run: pipeEarly},
	{Name: "Pipe_EndsForBoth", Needs: pipes, Run: pipeEnds},
	{Name: "Pipe_FirstFrame", Needs: pipes, Run: pipeFirstFrame},
	{Name: "Pipe_Signature", Needs: pipes, Run: pipeSignature},
	{Name: "Pipe_Members", Needs: pipes, Run: pipeMembers},
	{Name: "Pipe_SidesMustCross", Needs: pipes, Run: pipeCross},
	{Name: "Pipe_TheSameIDTwice", Needs: pipes, Run: pipeTwice},
	{Name: "Pipe_AThirdSide", Needs: pipes, Run: pipeThird},
	{Name: "Pipe_WithinTheNamespace", Needs: pipes, Run: pipeNamespaces},
	{Name: "Pipe_RevokedInTheMiddle", Needs: pipes, Run: pipeRevoked},
	{Name: "Pipe_RevokedWhileItOpens", Needs: pipes, Run: pipeRace},
	{Name: "Pipe_LargestFrame", Needs: pipes, Run: pipeLargest},
	{Name: "Pipe_EightANamespace", Needs: pipes, Run: pipeEight},
	{Name: "Pipe_IsNoConnectionOfItsMember", Needs: pipes, Run: pipeNoPresence},
	{Name: "Pipe_RefusedWhereTheFrontHasNone", Run: pipeNone,
		Needs: suite.Need("a front without pipes", func(t Target) bool { return t.NoPipes })},
}

// PipeScenarios returns the names of the scenarios that need pipes.
func PipeScenarios() (names []string) {
	for _, s := range pipe[:len(pipe)-1] {
		names = append(names, s.Name)
	}
	return names
}

// NoPipeScenario names the one scenario that needs a front without pipes.
const NoPipeScenario = "Pipe_RefusedWhereTheFrontHasNone"

// pipeNamespace returns a namespace and its paired phone, with nobody connected.
func (r *relay) pipeNamespace(t *testing.T) (*namespace, *phone) {
	t.Helper()
	h := r.namespace(t)
	agent := h.dialAgent()
	ph := h.phone(agent)
	agent.close()
	return h, ph
}

// A pipe carries bytes in both directions, and needs no connection to /v1/ws.
func pipeBytes(t *testing.T, r *relay) {
	h, ph := r.pipeNamespace(t)
	id := r.pipeID()
	a := r.side(t, h.ns, id, h.agent, ph.Pub)
	b := r.side(t, h.ns, id, ph.Identity, h.agent.Pub)
	secret := rawpeer.Random(5000)
	r.secrets.Add("what a pipe carries", secret)
	a.send(secret)
	b.want(secret)
	b.send([]byte("from the phone"))
	b.send(nil)
	a.want([]byte("from the phone"))
	a.want(nil)
}

// The published relay and agent write bytes as arrays of numbers.
func pipeArrays(t *testing.T, r *relay) {
	h, ph := r.pipeNamespace(t)
	id := r.pipeID()
	a := r.dialPipe(t)
	auth := a.auth(h.ns, id, h.agent, ph.Pub)
	for name, v := range auth {
		var numbers []uint8Number
		for _, c := range v.([]byte) {
			numbers = append(numbers, uint8Number(c))
		}
		auth[name] = numbers
	}
	auth["a name of a later version"] = map[string]any{"deep": []any{1, nil, "x"}}
	a.write(auth)
	b := r.side(t, h.ns, id, ph.Identity, h.agent.Pub)
	a.send([]byte("x"))
	b.want([]byte("x"))
}

// uint8Number makes MessagePack encode a slice as an array of numbers, where []byte would be binary.
type uint8Number uint16

// Data that one side sends before the other has connected is kept for it.
func pipeEarly(t *testing.T, r *relay) {
	h, ph := r.pipeNamespace(t)
	id := r.pipeID()
	a := r.side(t, h.ns, id, ph.Identity, h.agent.Pub)
	a.send([]byte("one"))
	a.send([]byte("two"))
	b := r.side(t, h.ns, id, h.agent, ph.Pub)
	b.send([]byte("three"))
	b.want([]byte("one"))
	b.want([]byte("two"))
	a.want([]byte("three"))
}

// When one side ends, so does the other, after it has got the earlier data. Code 1000 means that
// the other side closed normally, and 1001 that data may be missing.
func pipeEnds(t *testing.T, r *relay) {
	h, ph := r.pipeNamespace(t)
	for name, c := range map[string]struct {
		end  func(*pipeSide)
		code int
	}{
		"closes": {(*pipeSide).close, 1000},
		"breaks": {(*pipeSide).abort, 1001},
		"text":   {func(s *pipeSide) { s.sendText("words") }, 1001},
	} {
		t.Run(name, func(t *testing.T) {
			for _, first := range []bool{true, false} {
				id := r.pipeID()
				a := r.side(t, h.ns, id, h.agent, ph.Pub)
				b := r.side(t, h.ns, id, ph.Identity, h.agent.Pub)
				if !first {
					a, b = b, a
				}
				a.send([]byte("last"))
				b.want([]byte("last"))
				c.end(a)
				b.wantEnd(c.code)
			}
		})
	}
}

// A frame may have 1 MiB. A larger one closes its sender with 1009 (message too big).
func pipeLargest(t *testing.T, r *relay) {
	h, ph := r.pipeNamespace(t)
	a, b := r.pipe(t, h, ph, r.pipeID())
	largest := rawpeer.Random(1 << 20)
	a.send(largest)
	b.want(largest)
	a.trySend(append(largest, 0))
	a.wantEnd(1009)
	b.wantEnd(1001)
}

// A namespace may have eight pipes. A ninth is closed with 1013 (try again later) until one has ended.
func pipeEight(t *testing.T, r *relay) {
	h, ph := r.pipeNamespace(t)
	first, other := r.pipe(t, h, ph, r.pipeID())
	for range 7 {
		r.side(t, h.ns, r.pipeID(), h.agent, ph.Pub).settle() // half a pipe counts
	}
	r.side(t, h.ns, r.pipeID(), h.agent, ph.Pub).wantEnd(1013)
	h2, ph2 := r.pipeNamespace(t)
	r.pipe(t, h2, ph2, r.pipeID())
	first.close()
	other.wantEnd(1000)
	r.pipe(t, h, ph, r.pipeID())
}

// A pipe replaces no connection, and causes no presence event.
func pipeNoPresence(t *testing.T, r *relay) {
	h, agent, ph, phone := r.pairOnline(t)
	a, b := r.pipe(t, h, ph, r.pipeID())
	agent.wantNothing()
	phone.wantNothing()
	a.close()
	b.wantEnd(1000)
	phone.wantNothing()
	agent.wantNothing()
}

// A front without pipes answers 501.
func pipeNone(t *testing.T, r *relay) {
	_, resp, err := r.tryDialPipe(t)
	if err == nil || resp == nil || resp.StatusCode != http.StatusNotImplemented {
		t.Errorf("dialing a pipe = %v, %v, want status 501", resp, err)
	}
}

const pipeDomain = "skald-pipe-auth-v1"

// pipeText is what a side signs.
func pipeText(nonce, id []byte) []byte {
	return join(pipeDomain, bytes.Join([][]byte{nonce, id}, nil))
}

func hashOf(key []byte) []byte {
	h := sha256.Sum256(key)
	return h[:]
}

// pipeID makes the id of a pipe.
func (r *relay) pipeID() []byte {
	id := rawpeer.Random(32)
	r.secrets.Add("the id of a pipe", id)
	return id
}

func (r *relay) pipeURL() string { return strings.Replace(r.URL, "/v1/ws", "/v1/pipe", 1) }
