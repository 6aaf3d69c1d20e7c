package wiring

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/aws/aws-lambda-go/events"

	"blindpost/internal/util/panics"
)

// This file has the entry point of every invocation, and tells the events of the different triggers apart.

// Function names one of the functions. Each is declared above its handler, in the file of its name.
type Function string

// Invoke handles one event for the function f. It turns a panic into an error, because Lambda would
// report the panic's value, which may contain secrets.
func (a *App) Invoke(ctx context.Context, f Function, payload []byte) (out []byte, err error) {
	a.current.begin(ctx)
	defer a.flushMetrics(ctx)
	defer panics.Recover(&err, func(v any) { panics.Log(ctx, a.backend.Log, "function panicked", v, "function", f) })
	out, err = a.dispatch(ctx, f, payload)
	if err != nil {
		a.backend.Log.ErrorContext(ctx, "function failed", "function", f, "error", err)
	}
	return out, err
}

// dispatch passes an event to its function, and encodes the response.
func (a *App) dispatch(ctx context.Context, f Function, payload []byte) ([]byte, error) {
	var res any
	var err error
	switch f {
	case Connect:
		res, err = a.connect(ctx, payload)
	case Message:
		res, err = a.message(ctx, payload)
	case Disconnect:
		res, err = a.disconnect(ctx, payload)
	case Sweeper:
		res, err = a.sweeper(ctx, payload)
	case Control, Reader:
		res, err = a.handleControl(ctx, f, payload)
	default:
		err = fmt.Errorf("unknown function %q", f)
	}
	if err != nil {
		return nil, err
	}
	return json.Marshal(res)
}

// accepted is the success response to API Gateway. The peer does not see it.
var accepted = events.APIGatewayProxyResponse{StatusCode: 200}

// noResult is the response to the schedule, which reads none.
var noResult struct{}

// decode unmarshals an event. Its error never quotes the payload.
func decode(payload []byte, v any) error {
	if err := json.Unmarshal(payload, v); err != nil {
		return errors.New("failed to decode the event: invalid JSON or unexpected structure")
	}
	return nil
}

// event has the fields of SQS, schedule and WebSocket events, so that a payload is decoded only once.
type event struct {
	Records []events.SQSMessage `json:"Records"`
	Source  string              `json:"source"`
	events.APIGatewayWebsocketProxyRequest
}

func (e *event) fromQueue() bool     { return e.Records != nil }
func (e *event) fromSchedule() bool  { return e.Source == "aws.events" || e.Source == "aws.scheduler" }
func (e *event) fromWebSocket() bool { return e.RequestContext.ConnectionID != "" }

// batch returns the messages of an event that is fromQueue.
func (e *event) batch() events.SQSEvent { return events.SQSEvent{Records: e.Records} }
