package start

import (
	"context"
	"log/slog"
	"testing"

	"github.com/aws/aws-lambda-go/lambda/messages"

	"blindpost/shared/lambda/wiring"
	"blindpost/shared/table"
)

func TestTheCodeOfAFailureIsItsErrorType(t *testing.T) {
	v, err := wiring.Load([]string{"BLINDPOST_TABLE=t", "BLINDPOST_INGRESS_QUEUE_URL=https://sqs.example.org/0/ingress.fifo"}, wiring.Control)
	if err != nil {
		t.Fatal(err)
	}
	app := wiring.New(v, wiring.Backend{
		Log:   slog.New(slog.DiscardHandler),
		Table: func(context.Context) (table.Table, error) { return nil, table.ErrBusy },
	})
	_, err = handler{app, wiring.Control}.Invoke(t.Context(), []byte(`{"do":"list"}`))
	// Lambda's runtime library does not unwrap the error either.
	if got, _ := err.(messages.InvokeResponse_Error); got.Type != "failed" || got.Message != table.ErrBusy.Error() {
		t.Errorf("Invoke without a table = %#v, want the errorType failed", err)
	}
}
