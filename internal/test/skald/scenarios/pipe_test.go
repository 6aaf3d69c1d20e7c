package scenarios

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"io"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"blindpost/internal/test/rig"
	"blindpost/internal/test/util/shortform"
	"blindpost/shared/client/skald"
	"blindpost/shared/relay/core"
	"blindpost/shared/standalone"
)

// pipeEnds are an agent and a client of our library, paired and connected.
type pipeEnds struct {
	t       *testing.T
	relay   *rig.Relay
	agent   *skald.Agent
	client  *skald.Client
	invited chan skald.PipeInvited // to the agent
	asked   chan skald.PipeInvited // to the client
}

func newPipeEnds(t *testing.T, quota ...string) *pipeEnds {
	limits := rig.OpenLimits()
	limits.Relay.Quota = core.ParseQuota(quota...)
	relay := rig.InProcess(t, standalone.Config{Limits: limits})
	e := pairPipeEnds(t, "wss://"+relay.Address, skald.DialOptions{TLSConfig: &tls.Config{RootCAs: relay.Roots}})
	e.relay = relay
	return e
}

func pairPipeEnds(t *testing.T, url string, dial skald.DialOptions) *pipeEnds {
	e := &pipeEnds{t: t, invited: make(chan skald.PipeInvited, 8), asked: make(chan skald.PipeInvited, 8)}
	paired := make(chan skald.PublicKey, 1)
	on := func(invited chan skald.PipeInvited) func(context.Context, skald.Event) {
		return func(_ context.Context, ev skald.Event) {
			switch ev := ev.(type) {
			case skald.PairingRequested:
				paired <- ev.Peer.Key
			case skald.PipeInvited:
				invited <- ev
			case skald.Dropped:
				t.Errorf("the library dropped a message: %v", ev.Err)
			}
		}
	}
	var err error
	e.agent, err = skald.NewAgent(skald.AgentConfig{
		URL:   url,
		Store: &skald.MemoryStore{}, Dial: dial, OnEvent: on(e.invited),
	})
	if err != nil {
		t.Fatal(err)
	}
	e.client, err = skald.NewClient(skald.ClientConfig{
		Platform: skald.PlatformIOS,
		Store:    &skald.MemoryStore{}, Dial: dial, OnEvent: on(e.asked),
	})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	t.Cleanup(func() {
		cancel()
		running.Wait()
	})
	running.Go(func() { _ = e.agent.Run(ctx) })
	must := func(what string, err error) {
		t.Helper()
		if err != nil {
			t.Fatalf("failed to %s: %v", what, err)
		}
	}
	soon, stop := context.WithTimeout(ctx, 20*time.Second)
	defer stop()
	must("connect", e.agent.WaitConnected(soon))
	p, err := e.agent.StartPairing(soon, 0)
	must("open a window", err)
	must("pair", e.client.Pair(soon, p.QR))
	seen, _ := e.client.Fingerprint()
	must("approve", e.agent.Approve(soon, <-paired, seen))
	running.Go(func() { _ = e.client.Run(ctx) })
	must("connect", e.client.WaitConnected(soon))
	return e
}

// open opens a pipe from the client to the agent.
func (e *pipeEnds) open() (agent, client *skald.Pipe) {
	e.t.Helper()
	ctx, cancel := context.WithTimeout(e.t.Context(), 20*time.Second)
	defer cancel()
	var opening sync.WaitGroup
	opening.Go(func() {
		i := <-e.invited
		if i.StreamType != "test" || i.Headers["name"] != "value" || i.From != e.client.Identity().PublicKey() {
			e.t.Errorf("the invite has the type %q and the headers %v, want those given to OpenPipe", i.StreamType, i.Headers)
		}
		var err error
		if agent, err = e.agent.AcceptPipe(ctx, i); err != nil {
			e.t.Error(err)
		}
	})
	client, err := e.client.OpenPipe(ctx, e.agent.Identity().PublicKey(), "test", map[string]string{"name": "value"})
	opening.Wait()
	if err != nil || agent == nil {
		e.t.Fatal(err)
	}
	e.t.Cleanup(func() {
		for _, p := range []*skald.Pipe{agent, client} {
			_ = p.SetDeadline(time.Now()) // Close would wait for a side that was refused
			_ = p.Close()
		}
	})
	return agent, client
}

// The library's two ends talk through the relay, both ways at once, and the relay writes
// nothing of it anywhere.
func TestPipeOfTheLibrary(t *testing.T) {
	e := newPipeEnds(t)
	a, b := e.open()
	secret := bytes.Repeat([]byte("what only the two ends can read. "), 10_000)
	var both sync.WaitGroup
	for _, way := range [][2]*skald.Pipe{{a, b}, {b, a}} {
		both.Go(func() {
			if n, err := way[0].Write(secret); n != len(secret) || err != nil {
				t.Errorf("Write = %d, %v, want %d, nil", n, err, len(secret))
			}
		})
		both.Go(func() {
			got := make([]byte, len(secret))
			if _, err := io.ReadFull(way[1], got); err != nil || !bytes.Equal(got, secret) {
				t.Errorf("ReadFull did not return the bytes that were sent: %v", err)
			}
		})
	}
	both.Wait()
	if _, err := a.Write([]byte("last")); err != nil {
		t.Error(err)
	}
	if err := a.Close(); err != nil {
		t.Error(err)
	}
	if rest, err := io.ReadAll(b); string(rest) != "last" || err != nil {
		t.Errorf("ReadAll after Close = %q, %v, want \"last\", nil", rest, err)
	}
	if strings.Contains(string(e.relay.Log.Bytes()), "only the two ends") {
		t.Error("the relay's log contains the pipe's plaintext")
	}
}

// The agent asks, the client declines; then it asks and nobody answers.
func TestPipeRejected(t *testing.T) {
	e := newPipeEnds(t)
	done := make(chan error, 1)
	go func() {
		_, err := e.agent.OpenPipe(t.Context(), e.client.Identity().PublicKey(), "test", nil)
		done <- err
	}()
	if err := e.client.RejectPipe(t.Context(), <-e.asked, "busy"); err != nil {
		t.Error(err)
	}
	if err := <-done; !errors.Is(err, skald.ErrPipeRejected) || !strings.Contains(err.Error(), `"busy"`) {
		t.Errorf("OpenPipe = %v, want ErrPipeRejected with the reason busy", err)
	}
	tooMany := map[string]string{"long": strings.Repeat("x", 8<<10)}
	if _, err := e.agent.OpenPipe(t.Context(), e.client.Identity().PublicKey(), "test", tooMany); !errors.Is(err, skald.ErrTooLarge) {
		t.Errorf("OpenPipe with oversized headers = %v, want ErrTooLarge", err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if _, err := e.agent.OpenPipe(ctx, e.client.Identity().PublicKey(), "test", nil); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("OpenPipe without an answer = %v, want DeadlineExceeded", err)
	}
}

// A gigabyte arrives byte for byte.
func TestPipeGibibyte(t *testing.T) {
	shortform.Skip(t)
	size := int64(1 << 30)
	if testing.Short() {
		size = 32 << 20
	}
	e := newPipeEnds(t)
	a, b := e.open()
	noise := func() io.Reader { return io.LimitReader(rand.NewChaCha8([32]byte{1}), size) }
	start := time.Now()
	go func() {
		if _, err := io.Copy(a, noise()); err != nil {
			t.Error(err)
		}
		_ = a.Close()
	}()
	got := sha256.New()
	want := sha256.New()
	n, err := io.Copy(got, b)
	if err != nil || n != size {
		t.Fatalf("Copy = %d, %v, want %d, nil", n, err, size)
	}
	t.Logf("%d MiB in %v", size>>20, time.Since(start))
	_, _ = io.Copy(want, noise())
	if !bytes.Equal(got.Sum(nil), want.Sum(nil)) {
		t.Error("the received bytes differ from those that were sent")
	}
}

// A client's side of a pipe is one of the connections of its namespace. The agent's is not.
func TestPipeCountsForTheQuota(t *testing.T) {
	e := newPipeEnds(t, "connections=2")
	carries := func(agent, client *skald.Pipe) error {
		_, _ = agent.Write([]byte("x"))
		_, err := client.Read(make([]byte, 1))
		return err
	}
	agent, client := e.open()
	if err := carries(agent, client); err != nil {
		t.Fatal(err)
	}
	if err := carries(e.open()); err == nil || !strings.Contains(err.Error(), "1013") {
		t.Errorf("Read on a third connection = %v, want close code 1013", err)
	}
	if err := carries(agent, client); err != nil {
		t.Errorf("Read on the first pipe = %v, want nil", err)
	}
}
