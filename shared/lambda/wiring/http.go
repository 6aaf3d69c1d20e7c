package wiring

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"unicode/utf8"

	"github.com/aws/aws-lambda-go/events"

	"blindpost/shared/settings"
)

// This file serves the plain HTTP requests of functions/connect. It converts an HTTP API's event to an http.Request,
// and the handler's output back to the API's response.

// maxBody is the largest decoded body in bytes. Every endpoint has a lower limit of its own.
const maxBody = 1 << 20

// httpRequest decodes an HTTP API event (payload format 2.0). It returns false for any other event.
func httpRequest(payload []byte) (events.APIGatewayV2HTTPRequest, bool) {
	var e events.APIGatewayV2HTTPRequest
	ok := json.Unmarshal(payload, &e) == nil && e.RequestContext.HTTP.Method != ""
	return e, ok
}

// handleHTTP passes a request to the web app, which needs no components, or to Agentknock's HTTP endpoints.
func (a *App) handleHTTP(ctx context.Context, e events.APIGatewayV2HTTPRequest) (events.APIGatewayV2HTTPResponse, error) {
	r, rejection := requestOf(ctx, e)
	if rejection != nil {
		return *rejection, nil
	}
	w := &recorder{header: make(http.Header), status: http.StatusOK}
	if forWebApp(e) {
		a.webApp().ServeHTTP(w, r)
		return w.response(), nil
	}
	c, err := a.loadComponents(ctx)
	if err != nil {
		return events.APIGatewayV2HTTPResponse{}, err
	}
	if r.Method == http.MethodGet && c.relay.Serves(r.URL.Path) {
		return upgradeRequired, nil
	}
	// CloudFront names the client's address in a header, which counts only with the origin secret.
	// The secret is then removed, so that no handler sees it.
	ip := c.adapter.RemoteIP(ctx, e.RequestContext.HTTP.SourceIP, r.Header)
	r.Header.Del(settings.OriginSecretHeader.Of(a.values))
	c.http.ServeHTTP(w, r.WithContext(context.WithValue(ctx, remoteIPKey{}, ip)))
	return w.response(), nil
}

// upgradeRequired is the response to a plain GET of a WebSocket path. The HTTP API has no such
// route, but a binary front forwards requests that it does not know.
var upgradeRequired = events.APIGatewayV2HTTPResponse{
	StatusCode: http.StatusUpgradeRequired,
	Headers: map[string]string{
		"Content-Type": "application/json", "Connection": "Upgrade", "Upgrade": "websocket", "Sec-WebSocket-Version": "13",
	},
	Body: `{"error":"upgrade_required","message":"This path requires WebSocket."}`,
}

// requestOf converts an event to a request. For an invalid event it returns an error response instead.
func requestOf(ctx context.Context, e events.APIGatewayV2HTTPRequest) (*http.Request, *events.APIGatewayV2HTTPResponse) {
	body, rejection := bodyOf(e)
	if rejection != nil {
		return nil, rejection
	}
	if _, err := http.NewRequest(e.RequestContext.HTTP.Method, "/", nil); err != nil {
		return nil, errorResponse(http.StatusMethodNotAllowed, "METHOD_NOT_ALLOWED", "The method is invalid.")
	}
	u := url.URL{Path: e.RawPath, RawQuery: e.RawQueryString}
	r, err := http.NewRequestWithContext(ctx, e.RequestContext.HTTP.Method, u.String(), bytes.NewReader(body))
	if err != nil {
		return nil, errorResponse(http.StatusBadRequest, "INVALID_REQUEST", "The path or the query is invalid.")
	}
	for name, values := range e.Headers {
		// API Gateway joins repeated headers with commas. They need no splitting, because no header
		// that the relay reads may be repeated.
		r.Header.Add(name, values)
	}
	return r, nil
}

// bodyOf returns the decoded body, or an error response. It checks the length before decoding.
func bodyOf(e events.APIGatewayV2HTTPRequest) ([]byte, *events.APIGatewayV2HTTPResponse) {
	tooLarge := func() ([]byte, *events.APIGatewayV2HTTPResponse) {
		return nil, errorResponse(http.StatusRequestEntityTooLarge, "PAYLOAD_TOO_LARGE", "The body is too large.")
	}
	if !e.IsBase64Encoded {
		if len(e.Body) > maxBody {
			return tooLarge()
		}
		return []byte(e.Body), nil
	}
	if len(e.Body) > base64.StdEncoding.EncodedLen(maxBody) {
		return tooLarge()
	}
	body, err := base64.StdEncoding.DecodeString(e.Body)
	if err != nil {
		return nil, errorResponse(http.StatusBadRequest, "INVALID_REQUEST", "The body is not valid base64.")
	}
	if len(body) > maxBody { // the padding hides up to two bytes
		return tooLarge()
	}
	return body, nil
}

// errorResponse returns the response to an invalid request, in the JSON format that the handlers use.
func errorResponse(status int, code, message string) *events.APIGatewayV2HTTPResponse {
	return &events.APIGatewayV2HTTPResponse{
		StatusCode: status,
		Headers:    map[string]string{"Content-Type": "application/json"},
		Body:       `{"error":"` + code + `","message":"` + message + `"}`,
	}
}

// remoteIPKey is the context key of the client's IP address.
type remoteIPKey struct{}

// remoteIP returns the client address that handleHTTP has stored in the request's context.
func remoteIP(r *http.Request) netip.Addr {
	ip, _ := r.Context().Value(remoteIPKey{}).(netip.Addr)
	return ip
}

// recorder is an http.ResponseWriter that buffers the response for Lambda.
type recorder struct {
	header http.Header
	status int
	body   bytes.Buffer
}

var _ http.ResponseWriter = (*recorder)(nil)

func (w *recorder) Header() http.Header         { return w.header }
func (w *recorder) WriteHeader(status int)      { w.status = status }
func (w *recorder) Write(b []byte) (int, error) { return w.body.Write(b) }

// response converts what was written to the response of an HTTP API.
func (w *recorder) response() events.APIGatewayV2HTTPResponse {
	out := events.APIGatewayV2HTTPResponse{StatusCode: w.status, Headers: make(map[string]string), Body: w.body.String()}
	if !utf8.Valid(w.body.Bytes()) { // JSON carries only text
		out.Body = base64.StdEncoding.EncodeToString(w.body.Bytes())
		out.IsBase64Encoded = true
	}
	for name, values := range w.header {
		out.Headers[name] = strings.Join(values, ", ")
	}
	return out
}
