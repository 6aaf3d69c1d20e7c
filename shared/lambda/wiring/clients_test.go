package wiring

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-lambda-go/events"
	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/apigatewaymanagementapi"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	awssns "github.com/aws/aws-sdk-go-v2/service/sns"
	awssqs "github.com/aws/aws-sdk-go-v2/service/sqs"

	"blindpost/shared/gateway"
	"blindpost/shared/gateway/apigw"
	"blindpost/shared/push"
	"blindpost/shared/push/sns"
	"blindpost/shared/queue"
	"blindpost/shared/queue/sqs"
	"blindpost/shared/settings"
	"blindpost/shared/table"
	"blindpost/shared/table/dynamo"
)

// The timeouts keep a thawed process from reusing a dead connection, and a single call from using
// up the function's time.
func TestHTTPClient(t *testing.T) {
	c := newHTTPClient()
	tr := c.GetTransport()
	if tr.IdleConnTimeout != 50*time.Second || tr.TLSHandshakeTimeout != 3*time.Second || tr.ResponseHeaderTimeout != 10*time.Second {
		t.Errorf("the timeouts are: idle %v, TLS %v, response %v; want 50s, 3s and 10s", tr.IdleConnTimeout, tr.TLSHandshakeTimeout, tr.ResponseHeaderTimeout)
	}
	if d := c.GetDialer(); d.Timeout != 3*time.Second {
		t.Errorf("the dial timeout is %v, want 3s", d.Timeout)
	}
}

// rejectingClient is an HTTP client that counts request bodies. It answers with a permanent error, so that the
// SDK does not retry.
type rejectingClient struct {
	sent         int
	withWriterTo int // bodies that implement io.WriterTo
}

var errOnPurpose = errors.New("failed on purpose")

func (w *rejectingClient) Do(r *http.Request) (*http.Response, error) {
	if r.Body != nil {
		w.sent++
		if _, ok := r.Body.(io.WriterTo); ok {
			w.withWriterTo++
		}
	}
	return &http.Response{
		StatusCode: http.StatusForbidden, Header: http.Header{"X-Amzn-Errortype": {"AccessDeniedException"}},
		Body: io.NopCloser(strings.NewReader("{}")), Request: r,
	}, nil
}

// Every adapter must apply awsclient.Patient, even to a client that was created elsewhere. The test recognizes that
// option by its effect: request bodies do not implement io.WriterTo.
func TestAdaptersArePatient(t *testing.T) {
	w := new(rejectingClient)
	cfg := aws.Config{
		Region: "eu-central-1", HTTPClient: w, Retryer: func() aws.Retryer { return aws.NopRetryer{} },
		Credentials: credentials.NewStaticCredentialsProvider("id", "key", ""),
	}
	ctx := t.Context()
	queues := func(context.Context) (sqs.API, error) { return awssqs.NewFromConfig(cfg), nil }
	front := apigw.NewFront(apigw.FrontOptions{NewClient: func(context.Context, string) (apigw.API, error) {
		return apigatewaymanagementapi.NewFromConfig(cfg, func(o *apigatewaymanagementapi.Options) {
			o.BaseEndpoint = aws.String("https://api.example/prod")
		}), nil
	}})
	pushes, err := sns.New(func(context.Context) (sns.API, error) { return awssns.NewFromConfig(cfg), nil },
		sns.Options{Android: "arn:aws:sns:eu-central-1:000000000000:app/GCM/blindpost", Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	const conn = gateway.Conn("id@https://api.example/prod")
	for name, call := range map[string]func() error{
		"dynamo": func() error {
			return dynamo.New(dynamodb.NewFromConfig(cfg), dynamo.Options{Table: "t"}).Transact(ctx, []table.Op{
				{Action: table.Delete, Key: table.Key{Partition: "p", Sort: "s"}}, {Action: table.Delete, Key: table.Key{Partition: "p", Sort: "t"}},
			})
		},
		"sqs": func() error {
			return sqs.New(queues, sqs.Options{Standard: "https://sqs.example/q"}).Send(ctx, queue.Job{Kind: "k"})
		},
		"sqs consumer": func() error {
			c := sqs.NewConsumer(queues, sqs.ConsumerOptions{QueueURL: "https://sqs.example/q"})
			c.Consume(ctx, events.SQSEvent{Records: []events.SQSMessage{{MessageId: "m", ReceiptHandle: "r"}}},
				func(context.Context, sqs.Message) error { return errOnPurpose })
			return errOnPurpose
		},
		"apigw": func() error {
			_, err := front.Post(ctx, conn, gateway.Message{Data: []byte("x")})
			return err
		},
		"sns": func() error {
			return pushes.Send(ctx, push.Notification{Platform: push.Android, Token: "t", Payload: []byte("{}")})
		},
	} {
		*w = rejectingClient{}
		if err := call(); err == nil {
			t.Errorf("%s succeeded, want an error", name)
		}
		if w.sent == 0 || w.withWriterTo > 0 {
			t.Errorf("%s sent %d bodies, %d of them with WriteTo; want at least one, and none with WriteTo", name, w.sent, w.withWriterTo)
		}
	}
	// Without Patient, the SDK's body implements io.WriterTo.
	*w = rejectingClient{}
	_, _ = awssqs.NewFromConfig(cfg).SendMessage(ctx, &awssqs.SendMessageInput{QueueUrl: aws.String("https://sqs.example/q"), MessageBody: aws.String("x")})
	if w.withWriterTo != 1 {
		t.Errorf("%d of the plain SDK client's %d bodies have WriteTo, want 1: Patient may no longer be needed", w.withWriterTo, w.sent)
	}
}

func TestConnectionsIgnoreEndpointVariants(t *testing.T) {
	for _, variable := range []string{"AWS_USE_DUALSTACK_ENDPOINT", "AWS_USE_FIPS_ENDPOINT"} {
		t.Run(variable, func(t *testing.T) {
			t.Setenv(variable, "true")
			environment, err := config.NewEnvConfig()
			if err != nil {
				t.Fatal(err)
			}
			w := new(rejectingClient)
			backend := AWSWith(settings.Defaults(), aws.Config{
				Region: "eu-central-1", HTTPClient: w, ConfigSources: []any{environment},
				Credentials: credentials.NewStaticCredentialsProvider("id", "key", ""),
			})
			front := apigw.NewFront(apigw.FrontOptions{NewClient: backend.Connections})
			_, err = front.Post(t.Context(), "id@https://api.example/prod", gateway.Message{Data: []byte("x")})
			if w.sent != 1 {
				t.Errorf("Post sent %d requests (%v), want 1", w.sent, err)
			}
		})
	}
}
