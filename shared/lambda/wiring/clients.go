package wiring

import (
	"context"
	"crypto/rand"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awsclient "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/apigatewaymanagementapi"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/secretsmanager"
	awssns "github.com/aws/aws-sdk-go-v2/service/sns"
	awssqs "github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/oklog/ulid/v2"

	"blindpost/shared/dialect/skald"
	"blindpost/shared/gateway/apigw"
	"blindpost/shared/lambda/brake"
	"blindpost/shared/push"
	"blindpost/shared/push/sns"
	"blindpost/shared/queue/sqs"
	"blindpost/shared/relay"
	"blindpost/shared/settings"
	"blindpost/shared/table"
	"blindpost/shared/table/dynamo"
)

// This file creates the AWS clients. Each is created on first use, so a function pays only for those that it calls.

// Backend holds the external dependencies of the functions: AWS services, the clock and randomness.
type Backend struct {
	// Table, SQS and SNS create their client on the first call, and return the same one afterwards.
	// Connections is called once for each endpoint. After a failure, the next request calls them
	// again.
	Table       func(ctx context.Context) (table.Table, error)
	SQS         func(ctx context.Context) (sqs.API, error)
	SNS         func(ctx context.Context) (sns.API, error)
	Connections func(ctx context.Context, endpoint string) (apigw.API, error)
	// BrakeClients is called only in a stack, which sets api-id.
	BrakeClients func(ctx context.Context) (brake.Clients, error)
	// LoadRoots, if set, reads the system's root certificates before the first TLS handshake needs them.
	LoadRoots func()
	// Secret reads a secret from Secrets Manager, without caching it.
	Secret func(ctx context.Context, arn string) (string, error)
	// WebPushDial replaces the network between the functions and Web Push services, in tests.
	WebPushDial push.Dial
	// RootCAs replaces the certificate authorities that are trusted for push providers, in tests.
	RootCAs *x509.CertPool
	// FrontTransport replaces the network between the functions and binary fronts, in tests.
	FrontTransport http.RoundTripper
	// Metrics, if set, takes the lines with the dashboard's metrics. They bypass Log, so that log-level cannot filter them.
	Metrics io.Writer

	Log    *slog.Logger
	Now    func() time.Time
	Random io.Reader
	// NewID makes ids that are unique across all processes.
	NewID func() string
	// Jitter spreads the pauses between retries, in [0, 1). Default is math/rand/v2.
	Jitter func() float64
	// Adjust, if set, may change the options of the relay and of Skald. Tests plant faults with it.
	Adjust func(*relay.Options, *skald.Options)
}

// AWS returns the Backend that the functions use in Lambda.
func AWS(v settings.Values) Backend {
	return backendOf(v, memoize(func(ctx context.Context) (aws.Config, error) {
		cfg, err := config.LoadDefaultConfig(ctx, config.WithHTTPClient(newHTTPClient()))
		if err != nil {
			return aws.Config{}, fmt.Errorf("failed to load the AWS configuration: %w", err)
		}
		return cfg, nil
	}))
}

// AWSWith returns a Backend that uses the given credentials, for the operator's commands.
func AWSWith(v settings.Values, cfg aws.Config) Backend {
	return backendOf(v, func(context.Context) (aws.Config, error) { return cfg, nil })
}

// backendOf returns a Backend whose clients get their configuration from load.
func backendOf(v settings.Values, load func(context.Context) (aws.Config, error)) Backend {
	secrets := lazyClient(load, func(cfg aws.Config) *secretsmanager.Client { return secretsmanager.NewFromConfig(cfg) })
	return Backend{
		Table: lazyClient(load, func(cfg aws.Config) table.Table {
			return dynamo.New(dynamodb.NewFromConfig(cfg), dynamo.Options{Table: settings.Table.Of(v)})
		}),
		SQS: lazyClient(load, func(cfg aws.Config) sqs.API { return awssqs.NewFromConfig(cfg) }),
		SNS: lazyClient(load, func(cfg aws.Config) sns.API { return awssns.NewFromConfig(cfg) }),
		Connections: func(ctx context.Context, endpoint string) (apigw.API, error) {
			cfg, err := load(ctx)
			if err != nil {
				return nil, err
			}
			return apigatewaymanagementapi.NewFromConfig(cfg, func(o *apigatewaymanagementapi.Options) {
				if o.BaseEndpoint == nil { // AWS_ENDPOINT_URL_APIGATEWAYMANAGEMENTAPI wins
					o.BaseEndpoint = &endpoint
				}
				// An API has only this address, and the SDK refuses an explicit one together with either option.
				o.EndpointOptions.UseDualStackEndpoint = aws.DualStackEndpointStateDisabled
				o.EndpointOptions.UseFIPSEndpoint = aws.FIPSEndpointStateDisabled
			}), nil
		},
		BrakeClients: lazyClient(load, brake.NewClients),
		LoadRoots:    func() { _, _ = x509.SystemCertPool() }, // package x509 caches them, and the first handshake reports a failure
		Secret: func(ctx context.Context, arn string) (string, error) {
			client, err := secrets(ctx)
			if err != nil {
				return "", err
			}
			out, err := client.GetSecretValue(ctx, &secretsmanager.GetSecretValueInput{SecretId: &arn})
			if err != nil {
				return "", fmt.Errorf("failed to read a secret: %w", err)
			}
			if out.SecretString == nil {
				return "", errors.New("failed to read a secret: it must be a string, not binary")
			}
			return *out.SecretString, nil
		},
		Log:     slog.New(slog.NewJSONHandler(os.Stderr, &slog.HandlerOptions{Level: settings.LogLevel.Of(v)})),
		Metrics: os.Stdout,
		Now:     time.Now,
		Random:  rand.Reader,
		NewID:   newIDs(),
	}
}

// Timeouts of the HTTP client that all AWS clients share. Services in the same region answer within
// milliseconds, and every second counts towards the timeout of a function.
const (
	dialTimeout   = 3 * time.Second
	tlsTimeout    = 3 * time.Second
	answerTimeout = 10 * time.Second
	// idleTimeout is how long an unused connection is kept. While Lambda freezes a process, AWS or
	// a middlebox may drop its connections, and the first write on such a connection has an unknown
	// outcome (see table/dynamo). The value is longer than the usual pause between a person's
	// requests, and shorter than the minute that AWS's SDK for Java uses.
	idleTimeout = 50 * time.Second
	// pushIdleTimeout is the same for push providers, with the internet in between.
	pushIdleTimeout = 20 * time.Second
)

// newHTTPClient returns the HTTP client that all AWS clients of a process share, so that they reuse
// its connections.
func newHTTPClient() *awsclient.BuildableClient {
	return awsclient.NewBuildableClient().
		WithDialerOptions(func(d *net.Dialer) { d.Timeout = dialTimeout }).
		WithTransportOptions(func(t *http.Transport) {
			t.TLSHandshakeTimeout = tlsTimeout
			t.ResponseHeaderTimeout = answerTimeout
			t.IdleConnTimeout = idleTimeout
		})
}

// lazyClient returns a function that creates a client from the configuration on first use.
func lazyClient[T any](load func(context.Context) (aws.Config, error), client func(aws.Config) T) func(context.Context) (T, error) {
	return memoize(func(ctx context.Context) (T, error) {
		cfg, err := load(ctx)
		if err != nil {
			var none T
			return none, err
		}
		return client(cfg), nil
	})
}

// memoize returns a function that caches the first successful result of f. Errors are not cached.
func memoize[T any](f func(context.Context) (T, error)) func(context.Context) (T, error) {
	var mu sync.Mutex
	var done bool
	var v T
	return func(ctx context.Context) (T, error) {
		mu.Lock()
		defer mu.Unlock()
		if done {
			return v, nil
		}
		got, err := f(ctx)
		if err == nil {
			v = got
			done = true
		}
		return got, err
	}
}

// newIDs returns a generator of unique ids, each made of a random process id and a counter.
func newIDs() func() string {
	var next atomic.Uint64
	process := ulid.MustNew(ulid.Now(), rand.Reader).String() // rand.Reader never fails
	return func() string { return process + "." + strconv.FormatUint(next.Add(1), 36) }
}
