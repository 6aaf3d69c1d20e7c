//go:build aws

package singlefault

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"

	"google.golang.org/protobuf/proto"

	"blindpost/shared/client/skald"
	"blindpost/shared/dialect/skald/skaldpb"
)

// The published Skald agent restarts its counters at each ClientPaired, so a repeat makes it use a nonce twice. These
// scenarios count the notices on the wire behind the binary front, where our library cannot hide a repeat.

// A phone pairs while the computer is connected. One code is enough, and the computer keeps its connection.
func notice(c *cloud) {
	h := c.newHousehold()
	code := h.openWindow()
	c.settle()
	c.faults.begin()
	h.pairWithOneCode(code)
	h.awaitAuthorized()
	c.wantNotices(1)
}

// A phone pairs again with the same keys. Its second notice has the same bytes as the first, and is no repeat.
func secondNotice(c *cloud) {
	h := c.pairedHousehold()
	code := h.openWindow()
	c.faults.begin()
	h.pairWithOneCode(code)
	c.wantNotices(2)
}

// A phone has paired while the computer was away, so the computer's Auth drains the notice from its mailbox.
func storedNotice(c *cloud) {
	h := c.newHousehold()
	code := h.openWindow()
	h.stopComputer()
	c.settle()
	c.must(h.phone.Pair(c.ctx, code))
	c.settle()
	c.faults.begin()
	c.connect(h.computer.Run)
	h.awaitAuthorized()
	c.wantOneNoticePerConnection()
}

// The computer has confirmed a notice without deciding on the phone, so its next Auth announces that phone again.
func pendingNotice(c *cloud) {
	h := c.newHousehold()
	h.stopComputer()
	h.config.Policy = nil
	var err error
	h.computer, err = skald.NewAgent(h.config)
	c.must(err)
	stop := c.connect(h.computer.Run)
	c.must(h.phone.Pair(c.ctx, h.openWindow()))
	c.settle()
	stop()
	c.settle()
	if n := c.items("message"); n != 0 {
		c.Fatalf("the mailbox has %d entries before the computer returns, want none", n)
	}
	c.faults.begin()
	c.connect(h.computer.Run)
	c.await("the notice on a later connection", func() bool { return len(c.notices()) > 1 })
	c.wantOneNoticePerConnection()
}

// pairWithOneCode lets the phone dial again if the fault has kept it from its challenge. Once sent, its Auth must succeed.
func (h *household) pairWithOneCode(code skald.PairingQR) {
	h.retry(func() error {
		err := h.phone.Pair(h.ctx, code)
		if errors.Is(err, skald.ErrUnconfirmed) {
			h.Fatalf("Pair = %v, want an answer to its Auth", err)
		}
		return err
	})
}

// wantNotices checks at the end that one connection got n notices, and no other got any.
func (c *cloud) wantNotices(n int) {
	c.finally(func() {
		if got := c.notices(); !slices.Equal(got, []int{n}) {
			c.Errorf("the computer's connections got %v ClientPaired, want %d on one connection", got, n)
		}
	})
}

// wantOneNoticePerConnection allows a repeat on a later connection, for scenarios in which the fault may end one.
func (c *cloud) wantOneNoticePerConnection() {
	c.finally(func() {
		if got := c.notices(); len(got) == 0 || slices.Max(got) > 1 {
			c.Errorf("the computer's connections got %v ClientPaired, want one each", got)
		}
	})
}

// notices returns the number of ClientPaired frames on each connection of the binary front that got any.
func (c *cloud) notices() (counts []int) {
	for _, stream := range c.api.(*frontNetwork).streams() {
		if n := c.noticesIn(stream); n > 0 {
			counts = append(counts, n)
		}
	}
	return counts
}

// noticesIn counts a numbered delivery once, because docs/spec/skald-extension.md has its recipient drop the copies.
func (c *cloud) noticesIn(stream []byte) (n int) {
	seen := map[uint64]bool{}
	for _, data := range binaryMessages(stream) {
		var f skaldpb.RelayFrame
		c.must(proto.Unmarshal(data, &f))
		number := f.GetDelivery().GetNumber()
		if f.GetClientPaired() != nil && (number == 0 || !seen[number]) {
			seen[number] = true
			n++
		}
	}
	return n
}

// binaryMessages parses what a WebSocket client has read. Our server neither masks nor fragments, and no frame of
// these scenarios needs a length of 64 bits.
func binaryMessages(stream []byte) (messages [][]byte) {
	const finalBinary, lengthFollows = 0x82, 126
	_, frames, _ := bytes.Cut(stream, []byte("\r\n\r\n"))
	for len(frames) >= 2 {
		start, size := 2, int(frames[1])
		if size == lengthFollows && len(frames) >= 4 {
			start, size = 4, int(binary.BigEndian.Uint16(frames[2:]))
		}
		if len(frames) < start+size {
			break
		}
		if frames[0] == finalBinary {
			messages = append(messages, frames[start:start+size])
		}
		frames = frames[start+size:]
	}
	return messages
}
