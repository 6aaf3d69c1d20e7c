package awsstack

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"

	"blindpost/internal/aws/stack"
)

// The errors are those of the real SDK, shortened by Failure.
func TestWhichFailuresAreTemporary(t *testing.T) {
	answer := func(status int, code string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("X-Amzn-Errortype", code)
			w.WriteHeader(status)
		}
	}
	for name, c := range map[string]struct {
		handler http.HandlerFunc
		timeout time.Duration
		want    bool
	}{
		"throttled":   {answer(429, "TooManyRequestsException"), time.Minute, true},
		"unavailable": {answer(503, ""), time.Minute, true},
		"cut off":     {func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }, time.Minute, true},
		"timed out":   {answer(200, ""), 0, true},
		"denied":      {answer(403, "AccessDeniedException"), time.Minute, false},
		"missing":     {answer(404, "ResourceNotFoundException"), time.Minute, false},
	} {
		server := httptest.NewServer(c.handler)
		cfg := aws.Config{
			Region: "eu-central-1", BaseEndpoint: &server.URL, HTTPClient: server.Client(), RetryMaxAttempts: 1,
			Credentials: credentials.NewStaticCredentialsProvider("id", "key", ""),
		}
		ctx, cancel := context.WithTimeout(t.Context(), c.timeout)
		_, _, err := FunctionChanged(ctx, cfg, "Sweeper")
		cancel()
		server.Close()
		if err == nil || stack.IsTemporary(err) != c.want {
			t.Errorf("%s: the error is %v, want one for which IsTemporary is %t", name, err, c.want)
		}
	}
}
