package wiring

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials"

	"blindpost/shared/gateway"
	"blindpost/shared/gateway/apigw"
	"blindpost/shared/settings"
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
type rejectingClient struct{ sent int }

func (w *rejectingClient) Do(r *http.Request) (*http.Response, error) {
	if r.Body != nil {
		w.sent++
	}
	return &http.Response{
		StatusCode: http.StatusForbidden, Header: http.Header{"X-Amzn-Errortype": {"AccessDeniedException"}},
		Body: io.NopCloser(strings.NewReader("{}")), Request: r,
	}, nil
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
