package wiring

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/aws/aws-lambda-go/events"

	"blindpost/shared/base/panics"
)

// Function names one of the four functions.
type Function string

// The functions.
const (
	Connect    Function = "connect"
	Message    Function = "message"
	Disconnect Function = "disconnect"
	Sweeper    Function = "sweeper"
)

// Invoke handles one event for the function f. It turns a panic into an error, because Lambda would
// report the panic's value, which may contain secrets.
func (a *App) Invoke(ctx context.Context, f Function, payload []byte) (out []byte, err error) {
	a.current.begin(ctx)
	defer a.flushMetrics(ctx)
	defer panics.Recover(&err, func(v any) { panics.Log(ctx, a.backend.Log, "function panicked", v, "function", f) })
	if out, err = a.invoke(ctx, f, payload); err != nil {
		a.backend.Log.ErrorContext(ctx, "function failed", "function", f, "error", err)
	}
	return out, err
}

func (a *App) invoke(ctx context.Context, f Function, payload []byte) ([]byte, error) {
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

// decode unmarshals an event. Its error never quotes the payload.
func decode(payload []byte, v any) error {
	if err := json.Unmarshal(payload, v); err != nil {
		return errors.New("failed to decode the event: invalid JSON or unexpected structure")
	}
	return nil
}

// event has the fields of SQS, schedule and WebSocket events, so that a payload is decoded only once.
type event struct {
	Records []events.SQSMessage `json:"Records"` // nil unless SQS sent the event
	Source  string              `json:"source"`  // set if the schedule sent the event
	events.APIGatewayWebsocketProxyRequest
}

func (e *event) queueBatch() (events.SQSEvent, bool) {
	return events.SQSEvent{Records: e.Records}, e.Records != nil
}
