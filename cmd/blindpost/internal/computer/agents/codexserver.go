package agents

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"time"

	"github.com/coder/websocket"
)

// strayAfter is how long a request may stay unclaimed before a hook that did not expect it sends a notice.
const strayAfter = 10 * time.Second

var (
	errServerGone = errors.New("the app server has closed the connection")
	errAnswered   = errors.New("another client has answered the request")
)

// codexServer is a connection to Codex's app server, which shows a prompt to all its clients and takes the first
// answer. It speaks JSON-RPC in WebSocket frames on a Unix socket. It is experimental, so any surprise while
// connecting is an error, after which the hook serves the prompt itself.
type codexServer struct {
	conn *websocket.Conn
	// messages has what the server sends. It is closed when the connection ends.
	messages chan rpcMessage
	// early has the messages that came before the result of a call.
	early []rpcMessage
	stop  context.CancelFunc

	setting Setting
	origin  origin
	hook    Input
}

// rpcMessage is a request, a notification or a result.
type rpcMessage struct {
	Input
	params Object
}

func (m rpcMessage) method() string  { return m.Text("method") }
func (m rpcMessage) id() string      { return string(m.Get("id")) }
func (m rpcMessage) isRequest() bool { return m.method() != "" && m.id() != "" }

// resolves reports whether the message says that somebody has answered a request.
func (m rpcMessage) resolves(request rpcMessage) bool {
	return m.method() == "serverRequest/resolved" && string(m.params.Get("requestId")) == request.id()
}

// dialCodex subscribes to the thread of a hook's input.
func dialCodex(ctx context.Context, setting Setting, o origin, hook Input) (Server, error) {
	sockets, _ := filepath.Glob(filepath.Join(codexDir(setting.Env), "app-server-control", "*.sock"))
	if len(sockets) != 1 {
		return nil, errors.New("no app server is running")
	}
	transport := &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", sockets[0])
	}}
	options := &websocket.DialOptions{HTTPClient: &http.Client{Transport: transport}}
	conn, _, err := websocket.Dial(ctx, "ws://localhost/", options) //nolint:bodyclose // the library does
	if err != nil {
		return nil, err
	}
	conn.SetReadLimit(maxInput)
	reading, stop := context.WithCancel(context.WithoutCancel(ctx))
	s := &codexServer{conn: conn, messages: make(chan rpcMessage), stop: stop, setting: setting, origin: o, hook: hook}
	go s.read(reading)
	if err := s.subscribe(ctx); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

func (s *codexServer) Close() {
	s.stop()
	_ = s.conn.CloseNow()
}

// thread is the id of the session, or of the subagent.
func (s *codexServer) thread() string { return cmp.Or(s.origin.subagent, s.origin.session) }

func (s *codexServer) subscribe(ctx context.Context) error {
	client := object{"clientInfo": object{"name": "blindpost", "version": "1"}, "capabilities": object{"experimentalApi": true}}
	if _, err := s.call(ctx, "initialize", client); err != nil {
		return err
	}
	if err := s.write(ctx, object{"method": "initialized"}); err != nil {
		return err
	}
	result, err := s.call(ctx, "thread/loaded/list", object{})
	if err != nil {
		return err
	}
	// To resume a thread that another process runs would load a second copy of it.
	var loaded struct{ Data []string }
	if json.Unmarshal(result, &loaded) != nil || !slices.Contains(loaded.Data, s.thread()) {
		return errors.New("the app server does not run this session")
	}
	_, err = s.call(ctx, "thread/resume", object{"threadId": s.thread(), "excludeTurns": true})
	return err
}

func (s *codexServer) write(ctx context.Context, message object) error {
	return s.conn.Write(ctx, websocket.MessageText, Encode(message))
}

func (s *codexServer) read(ctx context.Context) {
	defer close(s.messages)
	for {
		_, doc, err := s.conn.Read(ctx)
		if err != nil {
			return
		}
		in, err := ReadInput(bytes.NewReader(doc))
		if err != nil {
			return
		}
		select {
		case s.messages <- rpcMessage{in, in.object("params")}:
		case <-ctx.Done():
			return
		}
	}
}

func (s *codexServer) receive(ctx context.Context) (rpcMessage, error) {
	select {
	case m, open := <-s.messages:
		if !open {
			return m, errServerGone
		}
		return m, nil
	case <-ctx.Done():
		return rpcMessage{}, ctx.Err()
	}
}

// next is receive, but begins with the early messages.
func (s *codexServer) next(ctx context.Context) (rpcMessage, error) {
	if len(s.early) == 0 {
		return s.receive(ctx)
	}
	m := s.early[0]
	s.early = s.early[1:]
	return m, nil
}

// call uses the method as its id, since each is called once.
func (s *codexServer) call(ctx context.Context, method string, params object) (json.RawMessage, error) {
	if err := s.write(ctx, object{"id": method, "method": method, "params": params}); err != nil {
		return nil, err
	}
	for {
		m, err := s.receive(ctx)
		switch {
		case err != nil:
			return nil, err
		case m.method() != "":
			s.early = append(s.early, m)
		case m.Text("id") == method && m.hasAny("result"):
			return m.Get("result"), nil
		case m.Text("id") == method:
			return nil, fmt.Errorf("%s: %.200s", method, m.Get("error"))
		}
	}
}

// strayRequest is an open request that is not the hook's own, as far as the hook can tell.
type strayRequest struct {
	rpcMessage
	due time.Time
}

// Await waits for the server's request about the hook's tool call. Other requests, the strays, normally belong to other
// hooks. If one stays open and unclaimed for strayAfter, Await returns a notice for it, so that the user still hears of
// it.
func (s *codexServer) Await(ctx context.Context, tryClaim func(id string) bool) (*Prompt, error) {
	var strays []strayRequest
	for {
		m, err := s.nextBefore(ctx, strays)
		if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
			stray := strays[0].rpcMessage
			strays = strays[1:]
			if tryClaim(stray.id()) {
				what := cmp.Or(stray.params.Text("message"), stray.params.Text("reason"), "It wants a permission.")
				return s.follow(stray, &approval{prompt: s.origin.notice(callOf(s.hook), what)}), nil
			}
			continue
		}
		if err != nil {
			return nil, err
		}
		strays = slices.DeleteFunc(strays, func(stray strayRequest) bool { return m.resolves(stray.rpcMessage) })
		if m.params.Text("threadId") != s.thread() {
			continue
		}
		if m.method() == "turn/completed" {
			return nil, nil
		}
		if !m.isRequest() || m.method() == "item/tool/requestUserInput" { // a question has its own hook
			continue
		}
		a := s.approvalOf(m)
		if a == nil {
			strays = append(strays, strayRequest{m, time.Now().Add(strayAfter)})
		} else if tryClaim(m.id()) {
			return s.follow(m, a), nil
		}
	}
}

// nextBefore is next with the time of the oldest stray as its deadline.
func (s *codexServer) nextBefore(ctx context.Context, strays []strayRequest) (rpcMessage, error) {
	if len(strays) == 0 {
		return s.next(ctx)
	}
	ctx, cancel := context.WithDeadline(ctx, strays[0].due)
	defer cancel()
	return s.next(ctx)
}
