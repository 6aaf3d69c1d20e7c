//go:build unix

package main

import (
	"bufio"
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"os"
	"runtime"
	"runtime/debug"
	"sync/atomic"
	"time"

	"github.com/gobwas/ws"
	"google.golang.org/protobuf/proto"

	"blindpost/shared/dialect/skald/skaldpb"
)

// bare returns a command that runs this program as a minimal reference server, with one goroutine
// for each connection.
func bare(kind string) command {
	return func(p workspace, port string) ([]string, error) {
		self, err := os.Executable()
		return []string{self, kind, port, p.pem}, err
	}
}

// releaseDelay is how long after the last connection the forwarder gives memory back, as the relay does.
const releaseDelay = 250 * time.Millisecond

// serveBare runs a reference server of one kind. "auth" only authenticates, "forward" passes frames
// between pairs of clients, and "keep" also stores each frame first.
func serveBare(kind, port, pem string) error {
	debug.SetGCPercent(200) // its heap is so small that the collector would run all the time
	l, err := (&net.ListenConfig{KeepAlive: -1}).Listen(context.Background(), "tcp", "127.0.0.1:"+port)
	if err != nil {
		return err
	}
	if pem != "" {
		cert, err := tls.LoadX509KeyPair(pem, pem)
		if err != nil {
			return err
		}
		l = tls.NewListener(l, &tls.Config{Certificates: []tls.Certificate{cert}, DynamicRecordSizingDisabled: true})
	}
	serve := authenticate
	switch kind {
	case "keep":
		k, err := newFrameStore("bare.db")
		if err != nil {
			return err
		}
		serve = func(c net.Conn) error { return forward(c, k) }
	case "forward":
		tidy := time.AfterFunc(releaseDelay, func() { runtime.GC(); debug.FreeOSMemory() })
		serve = func(c net.Conn) error { tidy.Reset(releaseDelay); return forward(c, nil) }
	}
	for {
		c, err := l.Accept()
		if err != nil {
			return err
		}
		go func() {
			defer c.Close()
			_ = serve(c) // the client notices
		}()
	}
}

// authenticate answers the upgrade, sends a challenge, verifies the signature, answers, and waits
// for the client to close. That is two reads and two writes until AuthOk.
func authenticate(c net.Conn) error {
	var out bytes.Buffer
	say := func(f *skaldpb.RelayFrame) error {
		b, err := proto.Marshal(f)
		_ = ws.WriteFrame(&out, ws.NewBinaryFrame(b))
		_, errWrite := out.WriteTo(c)
		return errors.Join(err, errWrite)
	}
	if _, err := ws.Upgrade(struct {
		io.Reader
		io.Writer
	}{c, &out}); err != nil {
		return err
	}
	nonce := make([]byte, 32)
	_, _ = rand.Read(nonce)
	if err := say(&skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_Challenge{Challenge: &skaldpb.Challenge{Nonce: nonce}}}); err != nil {
		return err
	}
	in := bufio.NewReaderSize(c, 256)
	h, err := ws.ReadHeader(in)
	if err != nil {
		return err
	}
	got, err := in.Peek(int(h.Length))
	ws.Cipher(got, h.Mask, 0)
	var f skaldpb.RelayFrame
	if err := errors.Join(err, proto.Unmarshal(got, &f)); err != nil {
		return err
	}
	key := f.GetAuth().GetAgent().GetAgentEd25519Pub()
	if len(key) != ed25519.PublicKeySize || !ed25519.Verify(key, append([]byte("skald-relay-auth-v1\x00"), nonce...), f.GetAuth().GetSignature()) {
		return errors.New("the signature is wrong")
	}
	if err := say(&skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_AuthOk{AuthOk: &skaldpb.AuthOk{}}}); err != nil {
		return err
	}
	_, err = c.Read(nonce) // the close frame
	return err
}

// A frame of the forwarder begins with its length in two bytes, and its kind.
const (
	frameHead = 3
	// acknowledged is the kind for which the sender gets ack.
	acknowledged = 1
)

// ack is a filler frame of about the size of an Agentknock ack.
var ack = frame(0, make([]byte, 110))

func frame(kind byte, payload []byte) []byte {
	return append(append(binary.BigEndian.AppendUint16(nil, uint16(frameHead+len(payload))), kind), payload...)
}

var clients [1 << 16]atomic.Pointer[net.Conn]

// forward reads a client's two-byte number n, and then passes its frames on to client n^1. Frames that
// were read together are written together. If k is not nil, each frame is stored first.
func forward(c net.Conn, k frameStore) error {
	first := make([]byte, 2)
	if _, err := io.ReadFull(c, first); err != nil {
		return err
	}
	n := binary.BigEndian.Uint16(first)
	clients[n].Store(&c)
	if _, err := c.Write([]byte{0}); err != nil {
		return err
	}
	if _, err := io.ReadFull(c, first); err != nil { // a silent client has no buffers
		return err
	}
	in := bufio.NewReaderSize(io.MultiReader(bytes.NewReader(first), c), 16<<10)
	out := bufio.NewWriterSize(*clients[n^1].Load(), 16<<10)
	for number := uint32(0); ; number++ {
		f, err := in.Peek(frameHead)
		if err == nil {
			f, err = in.Peek(int(binary.BigEndian.Uint16(f)))
		}
		if err == nil && k != nil {
			err = k.store(n, number, f)
		}
		if err == nil && f[frameHead-1] == acknowledged {
			_, err = c.Write(ack)
		}
		if err != nil {
			return err
		}
		_, _ = out.Write(f) // Flush has the error
		_, _ = in.Discard(len(f))
		if in.Buffered() == 0 {
			if err := out.Flush(); err != nil {
				return err
			}
		}
	}
}
