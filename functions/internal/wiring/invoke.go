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

// Invoke handles an event of a function. A panic becomes an error: Lambda would
// report its value, which may be anything.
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
		err = fmt.Errorf("there is no function %q", f)
	}
	if err != nil {
		return nil, err
	}
	return json.Marshal(res)
}

// accepted is the answer to API Gateway on a route that sends the peer no answer.
var accepted = events.APIGatewayProxyResponse{StatusCode: 200}

// decode reads an event. The error quotes nothing of it.
func decode(payload []byte, v any) error {
	if err := json.Unmarshal(payload, v); err != nil {
		return errors.New("failed to decode the event: not JSON of the right form")
	}
	return nil
}

// event is an event of any kind that a function handles, so that it is decoded once.
type event struct {
	Records []events.SQSMessage `json:"Records"` // of a queue; otherwise nil
	Source  string              `json:"source"`  // of a schedule
	events.APIGatewayWebsocketProxyRequest
}

func (e *event) ofQueue() (events.SQSEvent, bool) {
	return events.SQSEvent{Records: e.Records}, e.Records != nil
}
