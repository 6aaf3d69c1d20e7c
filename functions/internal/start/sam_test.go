package start

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/aws/aws-lambda-go/lambda"

	"blindpost/shared/proof/port"
)

func TestGuardSAM(t *testing.T) {
	running := httptest.NewServer(http.NotFoundHandler())
	defer running.Close()
	stopped := "http://" + port.Reserve(t)
	failure := errors.New("the handler has failed")
	for name, c := range map[string]struct {
		sam, queue, endpoint string
		result, want         error
	}{
		"outside SAM":              {queue: stopped},
		"a real stack":             {sam: "true", queue: "https://sqs.example.org"},
		"running emulators":        {sam: "true", queue: running.URL, endpoint: running.URL, result: failure, want: failure},
		"stopped emulators":        {sam: "true", queue: stopped, endpoint: stopped, result: failure, want: errNoEmulators},
		"an event that needs none": {sam: "true", queue: stopped, endpoint: stopped},
		"the deployed template":    {sam: "true", queue: running.URL, want: errNoEndpoints},
	} {
		env := map[string]string{"AWS_SAM_LOCAL": c.sam, "BLINDPOST_INGRESS_QUEUE_URL": c.queue, "AWS_ENDPOINT_URL_SQS": c.endpoint}
		h := guardSAM(lambda.NewHandler(func() error { return c.result }), func(name string) string { return env[name] })
		_, err := h.Invoke(t.Context(), []byte("{}"))
		blamesWrongly := errors.Is(err, errNoEmulators) && c.want != errNoEmulators
		if !errors.Is(err, c.want) || blamesWrongly {
			t.Errorf("%s: Invoke = %v, want %v", name, err, c.want)
		}
	}
}
