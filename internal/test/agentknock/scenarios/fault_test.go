package scenarios

import (
	"context"
	"errors"
	"net/http"
	"testing"
	"time"

	knockpeer "blindpost/shared/client/agentknock"
)

// A relay whose database fails acknowledges nothing. It closes connections with 1011 and answers new
// requests with status 500.
func TestAgentknockFaultOfTheRelay(t *testing.T) {
	withPairedRelay(t, func(t *testing.T, env *pairedRelay) {
		env.Loud = true
		c := env.dialClient()
		deviceConn := env.dialDevice()
		if err := env.Node.Database().Close(context.Background()); err != nil {
			t.Fatal(err)
		}
		x := env.newExchange()
		c.send(x.message(knockpeer.Request))
		c.wantInternalError()
		deviceConn.send(x.message(knockpeer.Response))
		deviceConn.wantInternalError()
		var refusal *knockpeer.Refusal
		for who, err := range map[string]error{
			"client": refused(env.client.Dial(t.Context(), knockpeer.Options{})),
			"device": refused(env.device.Dial(t.Context(), knockpeer.Options{})),
			"owner":  env.device.SetPairing(t.Context(), true),
		} {
			if !errors.As(err, &refusal) || refusal.Status != http.StatusInternalServerError || refusal.Code == "" || refusal.Text == "" {
				t.Errorf("the %s got %v, want status 500 with an error and a message", who, err)
			}
		}
		env.Crash()
		env.takeExpectedErrors()
		env.World.Open()
		c = env.dialClient() // the same relay with its database back
		c.wantState(x, knockpeer.Snapshot{})
		c.send(x.message(knockpeer.Request))
		c.want(x.ack(knockpeer.Request))
	})
}

// takeExpectedErrors removes the logged errors, so that they do not fail the test. It checks that
// there are some, and that they contain no secret.
func (env *pairedRelay) takeExpectedErrors() {
	env.T.Helper()
	log := env.Log.Take()
	env.Secrets.Add("a payload", []byte(`"sealed"`))
	env.Secrets.WantSilentLog(env.T, log)
	if len(log) == 0 {
		env.T.Error("the log is empty, want the database errors")
	}
}

func refused(c *knockpeer.Conn, err error) error {
	if err == nil {
		c.Drop()
	}
	return err
}

// wantInternalError wants the connection to end because of the relay. An error that says
// so, and when to try again, may come before.
func (c *pairedConn) wantInternalError() {
	c.env.T.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	for {
		f, err := c.conn.Next(ctx)
		if err != nil {
			if code := knockpeer.CodeOf(err); code != 1011 {
				c.env.T.Fatalf("the connection closed with %d (%v), want 1011", code, err)
			}
			return
		}
		if f.Type != knockpeer.Error || f.Code != "INTERNAL_ERROR" || !f.Retryable {
			c.env.T.Fatalf("received %s, want a retryable INTERNAL_ERROR", f)
		}
	}
}
