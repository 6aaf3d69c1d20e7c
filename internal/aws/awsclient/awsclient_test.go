package awsclient_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"blindpost/internal/aws/awsclient"
)

// closedBody behaves like a closed request body of smithy-go: Read reaches EOF as usual, but
// WriteTo returns an error.
type closedBody struct {
	io.Reader
	asked chan struct{} // capacity 1; receives a value when WriteTo is called
}

func newClosedBody() closedBody {
	return closedBody{strings.NewReader("hello"), make(chan struct{}, 1)}
}

func (h closedBody) WriteTo(io.Writer) (int64, error) {
	h.asked <- struct{}{}
	return 0, io.EOF
}
func (closedBody) Close() error { return nil }

// WithoutWriteTo must keep net/http from calling a request body's WriteTo, so that the whole response can be read.
func TestAnswersAreHeardOut(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(w, r.Body)
	}))
	defer server.Close()
	call := func(c awsclient.Client, body io.ReadCloser) (string, error) {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, server.URL, body)
		if err != nil {
			t.Fatal(err)
		}
		if body != nil {
			r.ContentLength = 5
		}
		res, err := c.Do(r)
		if err != nil {
			return "", err
		}
		defer func() { _ = res.Body.Close() }()
		got, err := io.ReadAll(res.Body)
		return string(got), err
	}
	// Without our client, net/http calls WriteTo and treats its error as a broken connection.
	// Whether the response arrives before that is a race.
	bare := newClosedBody()
	_, _ = call(server.Client(), bare)
	select {
	case <-bare.asked:
	case <-time.After(10 * time.Second): // if net/http no longer calls WriteTo, this package can be removed
		t.Fatal("net/http did not call WriteTo")
	}
	c := awsclient.WithoutWriteTo(server.Client())
	for range 100 {
		body := newClosedBody()
		if got, err := call(c, body); err != nil || got != "hello" || len(body.asked) != 0 {
			t.Errorf("POST = %q, %v with %d calls of WriteTo, want hello and no call", got, err, len(body.asked))
		}
	}
	if got, err := call(c, nil); err != nil || got != "" {
		t.Errorf("POST without a body = %q, %v, want an empty response", got, err)
	}
}
