package chat

import (
	"context"
	"crypto/tls"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"

	"github.com/coder/websocket"
	"google.golang.org/protobuf/proto"

	"blindpost/shared/client/skald"
	"blindpost/shared/dialect/skald/skaldpb"
)

// verdict is what a proxy does with a frame.
type verdict int

const (
	pass verdict = iota
	drop
	cut // drop it and end the connection
)

// proxy starts a proxy in front of the relay, and returns its URL. filter sees the frames of both
// directions, one at a time, and may change them.
func (h *fixture) proxy(filter func(*skaldpb.RelayFrame) verdict) string {
	var mu sync.Mutex
	forward := func(ctx context.Context, to, from *websocket.Conn) {
		defer func() { _, _ = to.CloseNow(), from.CloseNow() }()
		from.SetReadLimit(1 << 20)
		for {
			f := new(skaldpb.RelayFrame)
			_, data, err := from.Read(ctx)
			if err != nil || proto.Unmarshal(data, f) != nil {
				return
			}
			mu.Lock()
			v := filter(f)
			mu.Unlock()
			data, err = proto.Marshal(f)
			if v == cut || err != nil || (v == pass && to.Write(ctx, websocket.MessageBinary, data) != nil) {
				return
			}
		}
	}
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: h.tls()}}
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		up, _, err := websocket.Dial(r.Context(), h.relay.url(r.URL.RequestURI()), &websocket.DialOptions{HTTPClient: client})
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadGateway)
			return
		}
		down, err := websocket.Accept(w, r, nil)
		if err != nil {
			_ = up.CloseNow()
			return
		}
		go forward(r.Context(), up, down)
		forward(r.Context(), down, up)
	}))
	s.TLS = &tls.Config{Certificates: h.relay.config.Transport.TLS.Certificates}
	s.StartTLS()
	h.t.Cleanup(s.Close)
	return "wss" + strings.TrimPrefix(s.URL, "https") + skald.DefaultPath
}

// withoutAcks makes the relay look like one that lacks acknowledged delivery.
func withoutAcks(f *skaldpb.RelayFrame) verdict {
	if a := f.GetAuth(); a != nil {
		a.Acks = false
	}
	return pass
}
