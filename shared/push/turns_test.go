package push_test

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/net/http2"

	"blindpost/shared/push"
)

// Header fields from the static table of HPACK.
const (
	statusOK  = 0x88
	methodGet = 0x82 // malformed in a response
)

// resetFirst serves HTTP/2. It resets so many requests with a code, and answers the others with one header field.
func resetFirst(conn *tls.Conn, resets int32, code http2.ErrCode, field byte, requests *atomic.Int32) error {
	if _, err := io.CopyN(io.Discard, conn, int64(len(http2.ClientPreface))); err != nil {
		return err
	}
	framer := http2.NewFramer(conn, conn)
	err := framer.WriteSettings()
	for err == nil {
		var frame http2.Frame
		frame, err = framer.ReadFrame()
		headers, ok := frame.(*http2.HeadersFrame)
		switch {
		case !ok:
		case requests.Add(1) <= resets:
			err = framer.WriteRSTStream(headers.StreamID, code)
		default:
			err = framer.WriteHeaders(http2.HeadersFrameParam{StreamID: headers.StreamID, BlockFragment: []byte{field}, EndHeaders: true, EndStream: true})
		}
	}
	return err
}

func TestAResetStreamIsSentAgainIfItMayHaveExceededTheLimit(t *testing.T) {
	for _, c := range []struct {
		code             http2.ErrCode
		resets, requests int32
		field            byte
	}{
		{http2.ErrCodeRefusedStream, 2, 3, statusOK},
		{http2.ErrCodeProtocol, 1, 2, statusOK},
		{http2.ErrCodeProtocol, 2, 2, statusOK},
		{http2.ErrCodeInternal, 1, 1, statusOK},
		{http2.ErrCodeNo, 0, 1, methodGet},
	} {
		t.Run(fmt.Sprint(c.resets, " ", c.code), func(t *testing.T) {
			var requests atomic.Int32
			server := httptest.NewUnstartedServer(nil)
			server.EnableHTTP2 = true
			server.Config.TLSNextProto = map[string]func(*http.Server, *tls.Conn, http.Handler){
				"h2": func(_ *http.Server, conn *tls.Conn, _ http.Handler) {
					_ = resetFirst(conn, c.resets, c.code, c.field, &requests)
				},
			}
			server.StartTLS()
			defer server.Close()
			defer server.CloseClientConnections()
			roots := x509.NewCertPool()
			roots.AddCert(server.Certificate())

			res, err := push.Spread(push.NewClient(roots, nil, 0, time.Minute, 1)).Post(server.URL, "text/plain", strings.NewReader("x"))
			if err == nil {
				defer res.Body.Close()
			}
			if wantSent := c.requests > c.resets && c.field == statusOK; (err == nil) != wantSent || requests.Load() != c.requests {
				t.Errorf("Post = %v after %d requests, want %d requests and success: %t", err, requests.Load(), c.requests, wantSent)
			}
		})
	}
}
