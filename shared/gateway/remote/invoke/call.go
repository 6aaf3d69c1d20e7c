package invoke

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"time"

	awsclient "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/service/lambda"
	"github.com/aws/smithy-go"

	"blindpost/shared/gateway/apigw"
)

// Results of a call, for the Observer.
const (
	succeeded     = "ok"
	throttled     = "throttled"
	functionError = "function_error"
	timedOut      = "timeout"
	badAnswer     = "bad_answer"
	unreachable   = "unreachable"
)

// callError is a failed call of a function or of the queue. It never quotes the response, because a
// function may have put anything there.
type callError struct {
	target string
	result string
	code   string // AWS's name of the error
	cause  error  // nil where there was an answer
}

func (e *callError) Error() string {
	text := "failed to call " + e.target + ": " + e.result
	if e.code != "" {
		text += " (" + e.code + ")"
	}
	if e.cause != nil {
		text += ": " + e.cause.Error()
	}
	return text
}

func (e *callError) Unwrap() error { return e.cause }

// statusOf is the HTTP status for a client if the call of functions/connect failed.
func statusOf(err error) int {
	var e *callError
	switch {
	case !errors.As(err, &e):
		return http.StatusInternalServerError
	case e.result == throttled:
		return http.StatusServiceUnavailable
	case e.result == timedOut:
		return http.StatusGatewayTimeout
	}
	return http.StatusBadGateway
}

// call invokes a function and waits for its answer. The Lambda client retries a call
// that was throttled or did not get through. The functions recognise a repeated frame
// by its id.
func (h *handler) call(ctx context.Context, deadline time.Time, function, name string, payload []byte) (out []byte, err error) {
	start := time.Now()
	defer func() { h.o.Observer.Invoked(function, resultOf(err), time.Since(start)) }()
	callCtx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	res, err := h.o.Lambda.Invoke(callCtx, &lambda.InvokeInput{FunctionName: &name, Payload: payload})
	if err != nil {
		return nil, h.classify(ctx, callCtx, "the function "+function, err)
	}
	switch {
	case res.FunctionError != nil:
		return nil, &callError{target: "the function " + function, result: functionError, code: kindOf(*res.FunctionError)}
	case res.StatusCode != http.StatusOK:
		return nil, &callError{target: "the function " + function, result: badAnswer, code: fmt.Sprint(res.StatusCode)}
	}
	return res.Payload, nil
}

// kindOf returns s if it is one of Lambda's two kinds of function errors.
func kindOf(s string) string {
	if s == "Handled" || s == "Unhandled" {
		return s
	}
	return ""
}

func resultOf(err error) string {
	var e *callError
	switch {
	case err == nil:
		return succeeded
	case errors.As(err, &e):
		return e.result
	}
	return unreachable
}

// classify converts an error of an AWS client into a callError. ctx is the caller's context, and
// callCtx is the one with the call's timeout.
func (h *handler) classify(ctx, callCtx context.Context, target string, err error) *callError {
	e := &callError{target: target, result: unreachable}
	if api, ok := errors.AsType[smithy.APIError](err); ok {
		e.code = api.ErrorCode()
	}
	status := 0
	if response, ok := errors.AsType[*awsclient.ResponseError](err); ok {
		status = response.HTTPStatusCode()
	}
	switch {
	case ctx.Err() != nil:
		e.cause = ctx.Err()
	case callCtx.Err() != nil:
		e.result = timedOut
		e.code = ""
	case status == http.StatusTooManyRequests || e.code == "TooManyRequestsException" || e.code == "RequestThrottled":
		e.result = throttled
	case status == 0 && e.code == "":
		e.cause = err // there was no response, so err has no text of one
	}
	return e
}

func bodyOf(body string, isBase64 bool) ([]byte, error) {
	if body == "" {
		return nil, nil
	}
	if !isBase64 {
		return []byte(body), nil
	}
	b, err := base64.StdEncoding.DecodeString(body)
	if err != nil {
		return nil, errors.New("body of an answer is not base64")
	}
	return b, nil
}

// hopHeaders are HTTP's hop-by-hop headers. This front sets its own for the client.
var hopHeaders = []string{
	"Connection", "Content-Length", "Keep-Alive", "Proxy-Connection", "Te", "Trailer", "Transfer-Encoding", "Upgrade",
}

// headerOf returns the header of a function's response, without hop-by-hop headers.
func headerOf(single map[string]string, multi map[string][]string) http.Header {
	h := apigw.Headers(single, multi)
	for _, name := range hopHeaders {
		delete(h, name)
	}
	return h
}
