package server

import (
	"context"
	"crypto/sha1"
	"encoding/base64"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"blindpost/internal/wire/pipereceipt"
	"blindpost/shared/gateway"
)

// bodyDrainTimeout limits how long the unread rest of a body is drained after the response.
const bodyDrainTimeout = time.Second

// ServeHTTP implements http.Handler: health checks, upgrades, and the rest.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("X-Content-Type-Options", "nosniff")
	if r.TLS != nil {
		h.Set("Strict-Transport-Security", "max-age=31536000")
	}
	if len(r.TransferEncoding) > 0 {
		// net/http does not say whether there was a Content-Length as well, which a proxy may have
		// believed: what follows on the connection may be a request that the proxy has not seen.
		h.Set("Connection", "close")
	}
	if r.ContentLength != 0 {
		// When the handler has answered, net/http reads what it has left of the body.
		defer func() { _ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(bodyDrainTimeout)) }()
	}
	if trial := trialListenerOf(r); trial != nil && !trial.Allows(w, r) {
		s.o.Observer.Refused(http.StatusForbidden)
		return
	}
	if r.URL.Path == "/healthz" || r.URL.Path == "/readyz" {
		s.serveHealth(w, r)
		return
	}
	s.warnOfUntrustedProxy(r)
	from := s.originOf(r)
	switch {
	case !from.secure:
		s.refuse(w, refuseTLS)
	case wantsUpgrade(r) && !s.allowsOrigin(r.Header.Values("Origin")):
		s.o.Observer.Limited(LimitOrigin)
		s.refuse(w, refuseOrigin)
	case wantsUpgrade(r):
		s.warnIfNoForwardedFor(r)
		s.upgrade(w, r, from)
	case r.Method == http.MethodGet && s.o.IsWebSocketPath(pathOf(r)):
		s.refuse(w, refusePlain)
	default:
		s.serveHTTP(w, r, from)
	}
}

// pathOf is the path of a request. A path with an escaped slash stays escaped, so that
// it matches no path that is served.
func pathOf(r *http.Request) string {
	if strings.Contains(strings.ToUpper(r.URL.RawPath), "%2F") {
		return r.URL.EscapedPath()
	}
	return r.URL.Path
}

// allowsOrigin reports whether a web page may connect. Only browsers send an Origin header, so a
// request without one is allowed.
func (s *Server) allowsOrigin(origins []string) bool {
	if len(s.o.Origins) == 0 || len(origins) == 0 {
		return true
	}
	return len(origins) == 1 && slices.Contains(s.o.Origins, strings.ToLower(origins[0]))
}

func (s *Server) serveHealth(w http.ResponseWriter, r *http.Request) {
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		w.Header().Set("Connection", "close") // there may be a body
	}
	if r.URL.Path == "/healthz" {
		writeText(w, http.StatusOK, "ok")
		return
	}
	if s.gate.isShut() {
		writeText(w, http.StatusServiceUnavailable, "shutting down")
		return
	}
	err := s.o.Ready(r.Context())
	s.logReadiness(err)
	if err != nil {
		writeText(w, http.StatusServiceUnavailable, "not ready") // the commands tell it from a proxy's 503 by this text
		return
	}
	writeText(w, http.StatusOK, "ok")
}

// logReadiness logs only a change, because anybody may ask, and repeated warnings would displace the others in the overview.
func (s *Server) logReadiness(err error) {
	cause := ""
	if err != nil {
		cause = err.Error()
	}
	before, _ := s.notReadyCause.Swap(cause).(string)
	switch {
	case cause == before:
	case err != nil:
		s.o.Logger.Warn("not ready", "error", err)
	default:
		s.o.Logger.Info("ready again")
	}
}

// serveHTTP calls the plain HTTP handler. It recovers panics because net/http would
// log their values.
func (s *Server) serveHTTP(w http.ResponseWriter, r *http.Request, from origin) {
	defer func() {
		if v := recover(); v != nil {
			if err, ok := v.(error); !ok || !errors.Is(err, http.ErrAbortHandler) {
				s.logPanic("http", "", v)
			}
			panic(http.ErrAbortHandler)
		}
	}()
	ctx := context.WithValue(r.Context(), remoteIPKey{}, from.ip)
	s.o.HTTP.ServeHTTP(w, r.WithContext(ctx))
}

func writeText(w http.ResponseWriter, status int, text string) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(status)
	_, _ = w.Write([]byte(text)) // a peer that is gone needs no answer
}

// upgrade asks the handler and opens the connection. It registers the id before
// Connect, so that Gone does not report a connection that is not open yet. The
// connection takes posts as soon as Connect has returned.
func (s *Server) upgrade(w http.ResponseWriter, r *http.Request, from origin) {
	key, why := handshakeKey(r)
	if key == "" {
		s.refuse(w, why)
		return
	}
	entered := s.gate.enter(0)
	if entered == full && s.connLimiter.evictWebSocket(from.ip) {
		entered = s.gate.enter(spare) // the evicted connection is still counted
	}
	switch entered {
	case full:
		s.refuse(w, refuseFull)
		return
	case shut:
		s.refuse(w, refuseShutdown)
		return
	}
	c := newConn(s, s.o.NewConn())
	c.frames = s.o.Observer.Frames(pathOf(r))
	slot := slotIn(r.Context())
	if !slot.upgrade(c, from.ip) {
		s.gate.leave()
		s.refuse(w, refusePerIP)
		return
	}
	opened := false
	defer func() {
		if !opened {
			slot.downgrade()
		}
	}()
	if !s.conns.add(c) {
		s.gate.leave()
		s.o.Logger.Error("connection id is not unique", "conn", string(c.id))
		s.refuse(w, refuseInternal)
		return
	}
	res, err := s.connect(r.Context(), gateway.ConnectEvent{
		Conn: c.id, RemoteIP: from.ip, Path: pathOf(r), Query: r.URL.Query(), Header: r.Header, At: time.Now(),
	})
	if err != nil || !res.Accepted() {
		s.conns.remove(c)
		s.gate.leave()
		if err != nil {
			s.failed("connect", c, err)
			s.refuse(w, refuseInternal)
			return
		}
		s.o.Observer.Refused(refuseResult(w, res))
		return
	}
	opened = true
	s.o.Observer.Opened()
	if res.Pipe && r.Header.Get(pipereceipt.Header) == pipereceipt.Version {
		c.accept(res, switchingProtocols(key, pipereceipt.Header+": "+pipereceipt.Version+"\r\n"))
		if c.side != nil { // one that was cut during Connect has no side
			c.side.receipts = true
		}
	} else {
		c.accept(res, switchingProtocols(key))
	}
	nc, rw, err := http.NewResponseController(w).Hijack()
	if err != nil {
		c.fail(gateway.CloseAbnormal, "transport broke")
		c.finish(false)
		return
	}
	early, _ := rw.Reader.Peek(rw.Reader.Buffered()) // never fails for buffered bytes
	c.start(nc, early)
}

// wantsUpgrade reports whether the request asks for WebSocket at all.
func wantsUpgrade(r *http.Request) bool {
	return r.Method == http.MethodGet && hasToken(r.Header, "Connection", "upgrade") && hasToken(r.Header, "Upgrade", "websocket")
}

// handshakeKey checks an upgrade request (RFC 6455 section 4.2.1) and returns its
// key, or "" and the refusal.
func handshakeKey(r *http.Request) (string, refusal) {
	if !r.ProtoAtLeast(1, 1) || r.ProtoMajor != 1 || r.ContentLength != 0 || len(r.TransferEncoding) > 0 {
		return "", refuseHandshake
	}
	if v := r.Header.Values("Sec-Websocket-Version"); len(v) != 1 || v[0] != "13" {
		return "", refuseVersion
	}
	keys := r.Header.Values("Sec-Websocket-Key")
	if len(keys) != 1 {
		return "", refuseHandshake
	}
	if raw, err := base64.StdEncoding.DecodeString(keys[0]); err != nil || len(raw) != 16 {
		return "", refuseHandshake
	}
	return keys[0], refusal{}
}

// hasToken reports whether a comma separated header has a token, ignoring case.
func hasToken(h http.Header, name, token string) bool {
	for _, v := range h.Values(name) {
		for t := range strings.SplitSeq(v, ",") {
			if strings.EqualFold(strings.TrimSpace(t), token) {
				return true
			}
		}
	}
	return false
}

// switchingProtocols is the answer that opens the connection.
func switchingProtocols(key string, headerLines ...string) []byte {
	sum := sha1.Sum([]byte(key + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"))
	return []byte("HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Accept: " +
		base64.StdEncoding.EncodeToString(sum[:]) + "\r\n" + strings.Join(headerLines, "") + "\r\n")
}
