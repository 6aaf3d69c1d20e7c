package gatewaytest

import (
	"context"
	"errors"
	"fmt"
	"time"

	"blindpost/shared/gateway"
)

// This file tests the calls that the relay makes on a front, the WebSocket server that holds its
// connections: Post, Close, Stat and Gone. Run, in suite.go, names the rule that each test checks.

// post posts a message, and fails the test on an error.
func (s *suite) post(id gateway.Conn, m gateway.Message) gateway.Outcome {
	s.Helper()
	out, err := s.tryPost(id, m)
	if err != nil {
		s.Fatalf("failed to post: %v", err)
	}
	return out
}

func (s *suite) tryPost(id gateway.Conn, m gateway.Message) (gateway.Outcome, error) {
	ctx, cancel := s.oneWait()
	defer cancel()
	return s.Front.Post(ctx, id, m)
}

// postOnceOpen posts from another goroutine, as early as the front allows.
func (s *suite) postOnceOpen(id gateway.Conn, m gateway.Message) {
	s.spawn(func() {
		for !s.isOver() {
			_, err := s.tryPost(id, m)
			if errors.Is(err, gateway.ErrGone) {
				continue
			}
			if err != nil && !s.isOver() {
				s.Errorf("Post = %v, want nil or ErrGone", err)
			}
			return
		}
	})
}

func binary(s string) gateway.Message { return gateway.Message{Data: []byte(s)} }

func testPostBeforeConnectReturned(s *suite) {
	s.rec.OnConnect = func(ctx context.Context, e gateway.ConnectEvent) (gateway.ConnectResult, error) {
		if _, err := s.Front.Post(ctx, e.Conn, binary("too early")); !errors.Is(err, gateway.ErrGone) {
			s.Errorf("Post during Connect = %v, want ErrGone", err)
		}
		if err := s.Front.Close(ctx, e.Conn, gateway.CloseNormal, ""); !errors.Is(err, gateway.ErrGone) {
			s.Errorf("Close during Connect = %v, want ErrGone", err)
		}
		if _, err := s.Front.Stat(ctx, e.Conn); !errors.Is(err, gateway.ErrGone) {
			s.Errorf("Stat during Connect = %v, want ErrGone", err)
		}
		if s.Front.Gone(e.Conn) {
			s.Error("Gone during Connect = true, want false")
		}
		return gateway.ConnectResult{}, nil
	}
	p, id := s.dial("/")
	s.post(id, binary("now"))
	p.want(false, "now")
}

func testFirstPost(s *suite) {
	s.rec.OnConnect = func(_ context.Context, e gateway.ConnectEvent) (gateway.ConnectResult, error) {
		s.postOnceOpen(e.Conn, binary("challenge"))
		return gateway.ConnectResult{}, nil
	}
	for range 20 {
		s.dialOnly("/").want(false, "challenge")
	}
	s.spawned.Wait()
}

func testPostOrder(s *suite) {
	p, id := s.dial("/")
	const each, posters = 500, 3
	for g := range posters {
		s.spawn(func() {
			for i := range each {
				_, err := s.tryPost(id, binary(fmt.Sprintf("%d %d", g, i)))
				if s.isOver() {
					return
				}
				if err != nil {
					s.Errorf("post %d of poster %d: %v", i, g, err)
					return
				}
			}
		})
	}
	next := make([]int, posters)
	for range each * posters {
		_, data := p.read()
		var g, i int
		if s.Base64 {
			data = decode(data)
		}
		if _, err := fmt.Sscanf(string(data), "%d %d", &g, &i); err != nil || g >= posters {
			s.Fatalf("received %q, want the numbers of a poster and a message", data)
		}
		if i != next[g] {
			s.Fatalf("message %d of poster %d came when %d was due", i, g, next[g])
		}
		next[g]++
	}
	s.spawned.Wait()
}

func testPostContent(s *suite) {
	p, id := s.dial("/")
	for _, c := range contents() {
		if s.MaxMessage > 0 && len(c) > s.MaxMessage {
			continue
		}
		s.post(id, gateway.Message{Data: c})
		p.want(false, string(c))
	}
	s.post(id, gateway.Message{Data: []byte("grüße, 世界"), Text: true})
	p.want(true, "grüße, 世界")
}

// testPostCopies checks that the caller may reuse its buffer as soon as Post returns.
func testPostCopies(s *suite) {
	p, id := s.dial("/")
	data := []byte("original")
	for range 100 {
		copy(data, "original")
		s.post(id, gateway.Message{Data: data})
		copy(data, "xxxxxxxx")
	}
	for range 100 {
		p.want(false, "original")
	}
}

func testPostFromHandler(s *suite) {
	s.rec.OnFrame = func(ctx context.Context, e gateway.FrameEvent) (gateway.FrameResult, error) {
		_, err := s.Front.Post(ctx, e.Conn, gateway.Message{Data: e.Data, Text: e.Text})
		return gateway.FrameResult{}, err
	}
	p, _ := s.dial("/")
	for i := range 100 {
		p.send(i%2 == 0, fmt.Appendf(nil, "echo %d", i))
	}
	for i := range 100 {
		p.want(i%2 == 0, fmt.Sprintf("echo %d", i))
	}
}

func testCloseFlushes(s *suite) {
	p, id := s.dial("/")
	const n = 200
	for i := range n {
		s.post(id, binary(fmt.Sprint(i)))
	}
	if err := s.Front.Close(s.Context(), id, gateway.CloseRevoked, "no longer paired"); err != nil {
		s.Fatalf("close: %v", err)
	}
	for i := range n {
		p.want(false, fmt.Sprint(i))
	}
	ce := p.wantClose()
	if s.CloseCodes && (ce.Code != 4003 || ce.Reason != "no longer paired") {
		s.Errorf("close frame says %d %q, want 4003 and the reason given to Close", ce.Code, ce.Reason)
	}
	if s.KnowsEnds {
		if e := s.rec.WaitDisconnect(s.T, id); s.CloseCodes && (e.Code != gateway.CloseRevoked || e.Reason != "no longer paired") {
			s.Errorf("disconnect says %d %q, want 4003 and the reason given to Close", e.Code, e.Reason)
		}
	}
}

// wantGone expects Post, Close and Stat to return ErrGone. It does not check Gone, which becomes true
// only after Disconnect.
func (s *suite) wantGone(id gateway.Conn) {
	s.Helper()
	if _, err := s.tryPost(id, binary("x")); !errors.Is(err, gateway.ErrGone) {
		s.Errorf("Post on an ended connection = %v, want ErrGone", err)
	}
	if err := s.Front.Close(s.Context(), id, gateway.CloseNormal, ""); !errors.Is(err, gateway.ErrGone) {
		s.Errorf("Close on an ended connection = %v, want ErrGone", err)
	}
	if _, err := s.Front.Stat(s.Context(), id); !errors.Is(err, gateway.ErrGone) {
		s.Errorf("Stat on an ended connection = %v, want ErrGone", err)
	}
}

func testAfterClose(s *suite) {
	p, id := s.dial("/")
	if s.Front.Gone(id) {
		s.Error("Gone for an open connection = true, want false")
	}
	if err := s.Front.Close(s.Context(), id, gateway.CloseNormal, "done"); err != nil {
		s.Fatalf("close: %v", err)
	}
	s.wantGone(id) // at once, the peer has not answered yet
	p.wantClose()
	if s.KnowsEnds {
		s.rec.WaitDisconnect(s.T, id)
		s.wantGone(id)
		s.wantKnownGone(id)
	}
}

// wantKnownGone waits until the front knows that a connection is gone, which it
// does at the latest when Disconnect has returned.
func (s *suite) wantKnownGone(id gateway.Conn) {
	s.Helper()
	for deadline := time.Now().Add(waitTimeout); !s.Front.Gone(id); time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			s.Error("Gone after Disconnect = false, want true")
			return
		}
	}
}

// testGoneWaitsForDisconnect checks that Gone stays false until Disconnect has returned, because
// callers of Gone conclude that the member is offline.
func testGoneWaitsForDisconnect(s *suite) {
	if !s.KnowsEnds {
		return
	}
	release := make(chan struct{})
	s.rec.OnDisconnect = func(context.Context, gateway.DisconnectEvent) error {
		s.blockUntil(release)
		return nil
	}
	p, id := s.dial("/")
	_ = p.ws.CloseNow()
	s.rec.Wait(s.T, "the start of Disconnect", func(es []Event) bool { return es[len(es)-1].Disconnect != nil })
	if s.Front.Gone(id) {
		s.Error("Gone during Disconnect = true, want false")
	}
	if _, err := s.tryPost(id, binary("x")); !errors.Is(err, gateway.ErrGone) {
		s.Errorf("Post during Disconnect = %v, want ErrGone", err)
	}
	close(release)
	s.wantKnownGone(id)
}

// testFirstMessages checks that the messages in ConnectResult.First arrive before any that are posted.
func testFirstMessages(s *suite) {
	s.rec.OnConnect = func(_ context.Context, e gateway.ConnectEvent) (gateway.ConnectResult, error) {
		if !s.FirstByJob {
			s.postOnceOpen(e.Conn, binary("later"))
		}
		return gateway.ConnectResult{First: []gateway.Message{binary("first"), {Data: []byte("second"), Text: true}}}, nil
	}
	p, id := s.dial("/")
	p.want(false, "first")
	p.want(true, "second")
	if s.FirstByJob {
		s.post(id, binary("later"))
	}
	p.want(false, "later")
}

func testCloseWhileHandling(s *suite) {
	release := make(chan struct{})
	s.rec.OnFrame = func(context.Context, gateway.FrameEvent) (gateway.FrameResult, error) {
		s.blockUntil(release)
		return gateway.FrameResult{}, nil
	}
	p, id := s.dial("/")
	p.send(false, []byte("work"))
	s.rec.WaitFrames(s.T, id, 1)
	if err := s.Front.Close(s.Context(), id, gateway.ClosePolicy, "not you"); err != nil {
		s.Fatalf("close: %v", err)
	}
	if ce := p.wantClose(); s.CloseCodes && ce.Code != 1008 {
		s.Errorf("close frame says %d %q, want 1008", ce.Code, ce.Reason)
	}
	close(release)
	if s.KnowsEnds {
		s.rec.WaitDisconnect(s.T, id)
	}
}

// testCloseFromHandler checks that a frame's handler can post to and close its own connection.
func testCloseFromHandler(s *suite) {
	s.rec.OnFrame = func(ctx context.Context, e gateway.FrameEvent) (gateway.FrameResult, error) {
		if _, err := s.Front.Post(ctx, e.Conn, binary("bye")); err != nil {
			return gateway.FrameResult{}, err
		}
		return gateway.FrameResult{}, s.Front.Close(ctx, e.Conn, gateway.CloseReplaced, "replaced")
	}
	p, id := s.dial("/")
	p.send(false, []byte("one"))
	p.want(false, "bye")
	if ce := p.wantClose(); s.CloseCodes && ce.Code != 4001 {
		s.Errorf("close frame says %d %q, want 4001", ce.Code, ce.Reason)
	}
	if s.KnowsEnds {
		s.rec.WaitDisconnect(s.T, id)
	}
}

// testPostToLostPeer posts until the front has noticed that the peer vanished.
func testPostToLostPeer(s *suite) {
	s.needs(s.KnowsEnds)
	p, id := s.dial("/")
	_ = p.ws.CloseNow()
	for start := time.Now(); ; {
		_, err := s.tryPost(id, binary("anyone?"))
		if errors.Is(err, gateway.ErrGone) {
			break
		}
		if err != nil || time.Since(start) > waitTimeout {
			s.Fatalf("Post to a lost peer = %v, want ErrGone", err)
		}
	}
	s.rec.WaitDisconnect(s.T, id)
	s.wantGone(id)
}

func testStat(s *suite) {
	before := time.Now()
	p, id := s.dial("/")
	first, err := s.Front.Stat(s.Context(), id)
	if err != nil {
		s.Fatalf("stat: %v", err)
	}
	if !isSince(first.ConnectedAt, before) {
		s.Errorf("ConnectedAt = %v, want about %v", first.ConnectedAt, before)
	}
	if first.LastActiveAt.Before(first.ConnectedAt) {
		s.Errorf("LastActiveAt = %v, want at least ConnectedAt", first.LastActiveAt)
	}
	p.send(false, []byte("hello"))
	frame := s.rec.WaitFrames(s.T, id, 1)[0]
	second, err := s.Front.Stat(s.Context(), id)
	if err != nil {
		s.Fatalf("stat: %v", err)
	}
	if !second.ConnectedAt.Equal(first.ConnectedAt) {
		s.Errorf("ConnectedAt changed from %v to %v", first.ConnectedAt, second.ConnectedAt)
	}
	if second.LastActiveAt.Before(frame.At.Add(-time.Second)) {
		s.Errorf("LastActiveAt = %v, want at least the time of the frame, %v", second.LastActiveAt, frame.At)
	}
}

func testTooLarge(s *suite) {
	s.needs(s.MaxMessage > 0)
	p, id := s.dial("/")
	if _, err := s.tryPost(id, gateway.Message{Data: make([]byte, s.MaxMessage+1)}); !errors.Is(err, gateway.ErrTooLarge) {
		s.Errorf("Post of an oversized message = %v, want ErrTooLarge", err)
	}
	s.post(id, binary("still here"))
	p.want(false, "still here")
}
