package start

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/aws/aws-lambda-go/lambda"

	"blindpost/shared/settings"
)

const (
	// probeTimeout is how long an emulator on the same machine may take to accept a connection.
	probeTimeout = 2 * time.Second
	// offlineTimeout ends the retries of an invocation whose emulators are not running.
	offlineTimeout = 2 * time.Second
	// closedEndpoint is what SAM's template has for each service, so that no function reaches AWS by default.
	closedEndpoint = "http://127.0.0.1:9"
)

var (
	errNoEmulators = errors.New("the emulators of AWS must be running: start them with `make try-sam` in another terminal")
	errNoEndpoints = errors.New("this template would send the emulators' requests to AWS: run sam without --template, or with cdk.out/sam.json")
)

// allowNamedStack removes the closed endpoints from the environment, if the user of `sam local` has named the queue of a
// real stack. Neither SAM's template nor `make try-sam` names a queue with HTTPS.
func allowNamedStack() {
	isRealQueue := strings.HasPrefix(os.Getenv(settings.IngressQueueURL.Variable()), "https://")
	if os.Getenv("AWS_SAM_LOCAL") != "true" || !isRealQueue {
		return
	}
	for _, variable := range os.Environ() {
		name, value, _ := strings.Cut(variable, "=")
		if strings.HasPrefix(name, "AWS_ENDPOINT_URL") && value == closedEndpoint {
			_ = os.Unsetenv(name) // it cannot fail on Linux
		}
	}
}

// guardSAM returns next unchanged, unless `sam local` runs it with the queue of an emulator.
func guardSAM(next lambda.Handler, getenv func(string) string) lambda.Handler {
	emulated := strings.HasPrefix(getenv(settings.IngressQueueURL.Variable()), "http://")
	if getenv("AWS_SAM_LOCAL") != "true" || !emulated {
		return next
	}
	return samHandler{next, cmp.Or(getenv("AWS_ENDPOINT_URL_SQS"), getenv("AWS_ENDPOINT_URL"))}
}

// samHandler says what to do when the emulators cannot be reached. It still handles the event then, because some need
// no service, such as a request for the web app.
type samHandler struct {
	next     lambda.Handler
	endpoint string // "" means AWS
}

func (h samHandler) Invoke(ctx context.Context, payload []byte) ([]byte, error) {
	if h.endpoint == "" {
		return nil, errNoEndpoints
	}
	if listens(ctx, h.endpoint) {
		return h.next.Invoke(ctx, payload)
	}
	slog.WarnContext(ctx, errNoEmulators.Error()) // a batch reports its failures without an error
	ctx, cancel := context.WithTimeout(ctx, offlineTimeout)
	defer cancel()
	out, err := h.next.Invoke(ctx, payload)
	if err != nil {
		return nil, fmt.Errorf("%w (%w)", errNoEmulators, err)
	}
	return out, nil
}

func listens(ctx context.Context, endpoint string) bool {
	u, err := url.Parse(endpoint)
	if err != nil {
		return false
	}
	dialer := net.Dialer{Timeout: probeTimeout}
	conn, err := dialer.DialContext(ctx, "tcp", net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), u.Scheme)))
	if err != nil {
		return false
	}
	conn.Close()
	return true
}
