package agentknock

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coder/websocket"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// scripted is a mock relay that runs one step for each upgrade, in order. After the last step it answers with
// status 410, which makes the peer give up.
type scripted struct {
	t    *testing.T
	acts []step

	mu   sync.Mutex
	next int
}

// step answers one upgrade: with status if that is not 0, and otherwise with a connection that is
// passed to run.
type step struct {
	status int
	header map[string]string
	run    func(s *relayConn)
}

// relayConn is one connection of the relay.
type relayConn struct {
	t  *testing.T
	ws *websocket.Conn
}

func (r *scripted) ServeHTTP(w http.ResponseWriter, q *http.Request) {
	r.mu.Lock()
	i := r.next
	r.next++
	r.mu.Unlock()
	if i >= len(r.acts) {
		w.WriteHeader(http.StatusGone)
		return
	}
	a := r.acts[i]
	if a.status != 0 {
		for name, v := range a.header {
			w.Header().Set(name, v)
		}
		w.WriteHeader(a.status)
		return
	}
	ws, err := websocket.Accept(w, q, nil)
	if err != nil {
		r.t.Error(err)
		return
	}
	defer func() { _ = ws.CloseNow() }()
	a.run(&relayConn{r.t, ws})
}

// run starts the server and returns a Relay that points to it.
func run(t *testing.T, acts ...step) *Relay {
	s := httptest.NewServer(&scripted{t: t, acts: acts})
	t.Cleanup(s.Close)
	return &Relay{URL: "ws" + strings.TrimPrefix(s.URL, "http")}
}

func (s *relayConn) send(fs ...Frame) {
	for _, f := range fs {
		if err := s.ws.Write(context.Background(), websocket.MessageText, f.Encode()); err != nil {
			s.t.Errorf("failed to send %s: %v", f, err)
		}
	}
}

// expect checks that the next frame is the given one.
func (s *relayConn) expect(want Frame) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	_, data, err := s.ws.Read(ctx)
	if err != nil || string(data) != string(want.Encode()) {
		s.t.Errorf("the relay read %s, %v, want %s", data, err, want.Encode())
	}
}

// drain reads until the peer disconnects.
func (s *relayConn) drain() {
	for {
		if _, _, err := s.ws.Read(context.Background()); err != nil {
			return
		}
	}
}

func (s *relayConn) close(code int) { _ = s.ws.Close(websocket.StatusCode(code), "") }

// soon returns a context that times out, so that a broken test does not hang.
func soon(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	t.Cleanup(cancel)
	return ctx
}

// frameOf returns a frame of type kind for the tests' single exchange. of is the kind of message that it refers
// to.
func frameOf(kind, of string) Frame {
	return Frame{Type: kind, ClientID: aClient, RequestID: aRequest, Kind: of}
}

func messageOf(kind string) Frame {
	f := frameOf(Message, kind)
	f.Payload = json.RawMessage(`"` + kind + `"`)
	return f
}

func stateOf(exchange, request, response, completion string) Frame {
	f := frameOf(State, "")
	f.Snapshot = Snapshot{exchange, request, response, completion}
	return f
}

func errorOf(code string, retryAfter time.Duration) Frame {
	f := frameOf(Error, "")
	f.Code = code
	f.Text = "no"
	f.Retryable = retryAfter > 0
	f.RetryAfter = retryAfter
	return f
}
