package main

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/coder/websocket"

	"blindpost/internal/aws/functions"
	"blindpost/internal/test/rig"
	"blindpost/internal/test/util/transcript"
	"blindpost/shared/client/skald"
	"blindpost/shared/settings"
)

// trial is a server on free ports, with its output.
type trial struct {
	*server
	t    *testing.T
	ctx  context.Context
	dial websocket.DialOptions
	out  transcript.Log
	read int // how much of out has been matched
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func startTrial(t *testing.T, env ...string) *trial {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), stepTimeout)
	t.Cleanup(cancel)
	s := &trial{t: t, ctx: ctx}
	var err error
	s.server, err = newServer(t.Context(), options{environ: append(env, "BLINDPOST_TRY_LISTEN="+anyPort), stdout: &s.out, stderr: &s.out})
	must(t, err)
	t.Cleanup(s.close)
	return s
}

func (s *trial) atFront(path string) string {
	return strings.TrimSuffix(s.front.url(), skald.DefaultPath) + path
}

// prints waits until the output continues with these texts, in this order.
func (s *trial) prints(texts ...string) {
	s.t.Helper()
	for _, text := range texts {
		_, next, err := s.out.Await(text, s.read, nil, stepTimeout)
		if err != nil {
			s.t.Fatalf("waiting for %q: %v; the output is\n%s", text, err, s.out.String())
		}
		s.read = next
	}
}

// challenged connects, and reads Skald's challenge.
func (s *trial) challenged(address string, want websocket.MessageType) *websocket.Conn {
	s.t.Helper()
	ws, _, err := websocket.Dial(s.ctx, address, &s.dial)
	must(s.t, err)
	s.t.Cleanup(func() { _ = ws.CloseNow() })
	if got, _, err := ws.Read(s.ctx); err != nil || got != want {
		s.t.Fatalf("Read() at %s = %v, %v, want %v", address, got, err, want)
	}
	return ws
}

func TestPipeThroughTheFront(t *testing.T) {
	s := startTrial(t)
	var peers sync.WaitGroup
	t.Cleanup(peers.Wait)
	var agent *skald.Agent
	greet := func(_ context.Context, e skald.Event) {
		invitation, ok := e.(skald.PipeInvited)
		if !ok {
			return
		}
		peers.Go(func() { // the reader notices any failure
			if pipe, err := agent.AcceptPipe(s.ctx, invitation); err == nil {
				_, _ = io.WriteString(pipe, "hello")
				_ = pipe.Close()
			}
		})
	}
	agent, err := skald.NewAgent(skald.AgentConfig{
		URL: s.front.url(), Policy: skald.TrustRelay, Store: &skald.MemoryStore{}, OnEvent: greet,
	})
	must(t, err)
	phone, err := skald.NewClient(skald.ClientConfig{Store: &skald.MemoryStore{}})
	must(t, err)
	peers.Go(func() { _ = agent.Run(s.ctx) })
	must(t, agent.WaitConnected(s.ctx))
	window, err := agent.StartPairing(s.ctx, stepTimeout)
	must(t, err)
	must(t, phone.Pair(s.ctx, window.QR))
	peers.Go(func() { _ = phone.Run(s.ctx) })
	must(t, phone.WaitConnected(s.ctx))

	pipe, err := phone.OpenPipe(s.ctx, agent.Identity().PublicKey(), "greeting", nil)
	must(t, err)
	defer pipe.Close()
	if got, err := io.ReadAll(pipe); err != nil || string(got) != "hello" {
		t.Errorf("ReadAll(pipe) = %q, %v, want hello", got, err)
	}
	s.prints("front $connect", "sent challenge", "front $default auth", "joined pipe")
}

func TestFrontHasTheCertificate(t *testing.T) {
	cert := rig.NewCertificate(t)
	s := startTrial(t, "BLINDPOST_LISTEN="+anyPort, "BLINDPOST_TLS_CERT="+cert.Cert, "BLINDPOST_TLS_KEY="+cert.Key)
	s.dial.HTTPClient = &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: cert.Roots}}}
	if got := s.front.url(); !strings.HasPrefix(got, "wss://") {
		t.Errorf("url() = %s, want wss://", got)
	}
	s.challenged(s.front.url(), websocket.MessageBinary)
}

func TestFrontAvoidsATakenPort(t *testing.T) {
	s := startTrial(t)
	ws := s.challenged(s.front.url(), websocket.MessageBinary)
	s.front.close()
	if _, _, err := ws.Read(s.ctx); err == nil || s.ctx.Err() != nil {
		t.Fatalf("Read() after close = %v, want a broken connection", err)
	}
	taken, err := net.Listen("tcp", anyPort)
	must(t, err)
	defer taken.Close()
	s.front.port.Store(new(portOf(taken)))
	must(t, s.front.open())
	s.prints("Using port " + *s.front.port.Load())
	s.challenged(s.front.url(), websocket.MessageBinary)
}

func TestFrontDoesNotRaiseMaxLiveFrame(t *testing.T) {
	for variable, want := range map[string]int64{
		"OTHER=1":                                functions.MaxFrame,
		"BLINDPOST_CALLBACK_SECRET_FILE=secret":  functions.MaxFrame,
		"BLINDPOST_MAX_LIVE_FRAME=":              functions.MaxFrame,
		"BLINDPOST_MAX_LIVE_FRAME=512KiB":        512 << 10,
		"BLINDPOST_FRONTS=http://localhost/mine": 512 << 10,
	} {
		if got := settings.MaxLiveFrame.Of(startTrial(t, variable).stack.Settings); got != want {
			t.Errorf("max-live-frame with %s = %d, want %d", variable, got, want)
		}
	}
}
