package invoke

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/aws/aws-lambda-go/events"

	"blindpost/internal/wire/frameretry"
	"blindpost/shared/base/backoff"
	"blindpost/shared/gateway"
)

const (
	// maxRuns is how often a function may fail on one event.
	maxRuns = 5
	// The pauses add up to 1.5 s, because the connection is not read meanwhile, and its successor waits only 3 s for it.
	firstPause = 100 * time.Millisecond
	lastPause  = 800 * time.Millisecond
	// reportTimeout bounds the report of a frame that was given up, which delays the connection's disconnect event.
	reportTimeout = 5 * time.Second
)

// retry calls run again after a function error, until Options.Timeout has passed. It leaves other errors to the Lambda
// client's own retries. After a timeout the function may still be running, so a repeat could break the order of frames.
func (h *handler) retry(ctx context.Context, run func(deadline time.Time) error) error {
	deadline := h.deadline()
	for runs := 1; ; runs++ {
		err := run(deadline)
		pause := backoff.After(runs, firstPause, lastPause)
		if resultOf(err) != functionError || runs == maxRuns || time.Until(deadline) <= pause {
			return err
		}
		if backoff.Sleep(ctx, pause) != nil {
			return err
		}
	}
}

// deliverWithRetries gives a frame to functions that have offered retries. Every run has the frame's id and time.
func (h *handler) deliverWithRetries(ctx context.Context, c gateway.Conn, frame events.APIGatewayWebsocketProxyRequest) error {
	frame.StageVariables[frameretry.Variable] = frameretry.First
	err := h.retry(ctx, func(deadline time.Time) error {
		err := h.deliver(ctx, deadline, frame)
		frame.StageVariables[frameretry.Variable] = frameretry.Repeat
		return err
	})
	if err != nil {
		h.giveUp(ctx, c)
	}
	return err
}

// giveUp closes the connection of a lost frame, and has functions/message raise the alarm.
func (h *handler) giveUp(ctx context.Context, c gateway.Conn) {
	_ = h.front.Close(ctx, c, gateway.CloseInternal, "internal error") // fails only for a closed connection
	report := events.APIGatewayWebsocketProxyRequest{
		StageVariables: h.variables(),
		RequestContext: h.context("$default", frameretry.GaveUp, c, h.peer(c), time.Now()),
	}
	if err := h.deliver(ctx, time.Now().Add(reportTimeout), report); err != nil {
		h.o.Log.WarnContext(ctx, "failed to report a frame that was given up", "conn", string(c), "error", err)
	}
}

// deliver invokes functions/message once.
func (h *handler) deliver(ctx context.Context, deadline time.Time, e events.APIGatewayWebsocketProxyRequest) error {
	out, err := h.invokeUntil(ctx, deadline, "message", h.o.Functions.Message, e)
	if err != nil {
		return err
	}
	// API Gateway ignores the answer of a route without a response. We check it: the
	// answer of a wrong function, or of an emulator that reports its errors as answers,
	// does not mean that the frame was handled.
	var res events.APIGatewayProxyResponse
	err = json.Unmarshal(out, &res)
	switch {
	case err == nil && res.StatusCode/100 == 2:
		return nil
	case err == nil && res.StatusCode == frameretry.StatusUnsafe:
		return frameretry.ErrUnsafe
	}
	return errors.New("the message function returned an invalid response")
}
