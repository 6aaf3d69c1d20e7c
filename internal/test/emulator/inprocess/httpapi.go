package inprocess

import (
	"encoding/base64"
	"io"
	"net"
	"net/http"
	"strings"

	"github.com/aws/aws-lambda-go/events"

	"blindpost/internal/aws/functions"
	"blindpost/internal/test/emulator/apigwtest"
	"blindpost/shared/lambda/wiring"
)

// maxPayload is the largest event that Lambda accepts.
const maxPayload = 6 << 20

// AppAPI returns the HTTP API that serves the web app.
func (s *Stack) AppAPI() http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet && r.Method != http.MethodHead {
			http.Error(w, `{"message":"Not Found"}`, http.StatusNotFound)
			return
		}
		s.serveHTTP(w, r, httpEvent(r, functions.AppRoute))
	})
}

// EndpointsAPI returns the HTTP API of Agentknock's endpoints. If edgeSecret is set, requests arrive through a CloudFront
// that sends this secret. Both refuse the paths that the stack's template does not name.
func (s *Stack) EndpointsAPI(edgeSecret string) http.Handler {
	api := apigwtest.RouteEndpoints(s.endpointsIntegration(edgeSecret))
	if edgeSecret == "" {
		return api
	}
	return apigwtest.EdgeEndpoints(api)
}

func (s *Stack) endpointsIntegration(edgeSecret string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		e := httpEvent(r, r.URL.Path)
		if edgeSecret != "" {
			e.Headers["x-origin-secret"] = edgeSecret
			e.Headers["x-forwarded-for"] = e.RequestContext.HTTP.SourceIP + ", " + apigwtest.EdgeAddress
			e.RequestContext.HTTP.SourceIP = apigwtest.EdgeAddress
		}
		s.serveHTTP(w, r, e)
	})
}

// httpEvent is a request in payload format 2.0, without its body.
func httpEvent(r *http.Request, route string) events.APIGatewayV2HTTPRequest {
	e := events.APIGatewayV2HTTPRequest{
		Version: "2.0", RouteKey: r.Method + " " + route, RawPath: r.URL.Path, RawQueryString: r.URL.RawQuery,
		Headers: map[string]string{"host": r.Host},
	}
	for name, values := range r.Header {
		e.Headers[strings.ToLower(name)] = strings.Join(values, ",")
	}
	source, _, _ := net.SplitHostPort(r.RemoteAddr) // a connection in memory may have no address
	e.RequestContext.Stage = "$default"
	e.RequestContext.HTTP = events.APIGatewayV2HTTPRequestContextHTTPDescription{
		Method: r.Method, Path: r.URL.Path, Protocol: "HTTP/1.1", SourceIP: source, UserAgent: r.UserAgent(),
	}
	return e
}

func (s *Stack) serveHTTP(w http.ResponseWriter, r *http.Request, e events.APIGatewayV2HTTPRequest) {
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxPayload))
	if err != nil {
		http.Error(w, `{"message":"Request Entity Too Large"}`, http.StatusRequestEntityTooLarge)
		return
	}
	e.Body = string(body)
	kind := strings.ToLower(r.Header.Get("Content-Type"))
	if !strings.HasPrefix(kind, "text/") && !strings.HasPrefix(kind, "application/json") {
		e.Body = base64.StdEncoding.EncodeToString(body)
		e.IsBase64Encoded = true
	}
	var response events.APIGatewayV2HTTPResponse
	err = s.invokeJSON(&Invocation{Function: wiring.Connect, Trigger: HTTPRoute}, e, &response)
	answer := []byte(response.Body)
	if err == nil && response.IsBase64Encoded {
		answer, err = base64.StdEncoding.DecodeString(response.Body)
	}
	if err != nil {
		http.Error(w, `{"message":"Internal Server Error"}`, http.StatusInternalServerError)
		return
	}
	for name, value := range response.Headers {
		w.Header().Set(name, value)
	}
	w.WriteHeader(response.StatusCode)
	_, _ = w.Write(answer) // the client may have left
}
