package inprocess

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"path"

	"github.com/aws/aws-sdk-go-v2/service/lambda"

	"blindpost/shared/gateway/remote/invoke"
	"blindpost/shared/lambda/wiring"
)

// Options.OnInvoke returns these errors for a failure of Lambda itself. The binary front sees any other as a function error.
var (
	ErrThrottled    = errors.New("the invocation was throttled")
	ErrResponseLost = errors.New("the response to the invocation was lost")
)

// lambdaClient returns the front's own SDK client, with its retries, connected to the stack in memory.
func (s *Stack) lambdaClient() (*lambda.Client, error) {
	client, err := invoke.Clients{}.Lambda(s.ctx, "http://localhost")
	if err != nil {
		return nil, err
	}
	return lambda.New(client.Options(), func(o *lambda.Options) { o.HTTPClient = invokeAPI{s} }), nil
}

// invokeAPI emulates Lambda's POST /2015-03-31/functions/NAME/invocations.
type invokeAPI struct{ stack *Stack }

// Do implements lambda.HTTPClient. As in Lambda, a function runs on when its caller stops waiting.
func (a invokeAPI) Do(r *http.Request) (*http.Response, error) {
	payload, err := readAndClose(r.Body)
	if err != nil {
		return nil, err
	}
	function := wiring.Function(path.Base(path.Dir(r.URL.Path)))
	var out []byte
	done := make(chan error, 1)
	go func() {
		var err error
		out, err = a.stack.invoke(&Invocation{Function: function, Trigger: routeOf(payload), FromFront: true, Payload: payload})
		done <- err
	}()
	select {
	case err := <-done:
		return invokeResponse(out, err)
	case <-r.Context().Done():
		return nil, r.Context().Err()
	}
}

// routeOf returns the route of an event of the binary front.
func routeOf(payload []byte) Trigger {
	var e struct {
		RequestContext struct{ EventType, RouteKey string }
	}
	if json.Unmarshal(payload, &e) != nil || e.RequestContext.EventType == "" {
		return HTTPRoute
	}
	return Trigger(e.RequestContext.RouteKey)
}

func invokeResponse(out []byte, err error) (*http.Response, error) {
	response := &http.Response{StatusCode: http.StatusOK, Header: http.Header{}}
	switch {
	case errors.Is(err, ErrResponseLost):
		return nil, err
	case errors.Is(err, ErrThrottled):
		response.StatusCode = http.StatusTooManyRequests
		response.Header.Set("X-Amzn-Errortype", "TooManyRequestsException")
		out = []byte(`{"message":"Rate Exceeded."}`)
	case err != nil:
		response.Header.Set("X-Amz-Function-Error", "Unhandled")
		out = []byte(`{"errorMessage":"the function failed"}`)
	}
	response.Body = io.NopCloser(bytes.NewReader(out))
	return response, nil
}
