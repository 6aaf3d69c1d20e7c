package stack

import (
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/url"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/cloudformation"
	"github.com/aws/smithy-go"
)

// A company's network may let only some of AWS's hosts through, and waiting does not change that.
func TestRefusalOfTheNetworkIsNotTemporary(t *testing.T) {
	untrusted := httptest.NewUnstartedServer(http.NotFoundHandler())
	untrusted.Config.ErrorLog = log.New(io.Discard, "", 0)
	untrusted.StartTLS()
	defer untrusted.Close()
	proxy := func(status int) func(*http.Request) (*url.URL, error) {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }))
		t.Cleanup(s.Close)
		return func(*http.Request) (*url.URL, error) { return url.Parse(s.URL) }
	}
	for name, c := range map[string]struct {
		transport *http.Transport
		want      bool
	}{
		"an untrusted certificate":   {&http.Transport{}, false},
		"the proxy forbids the host": {&http.Transport{Proxy: proxy(http.StatusForbidden)}, false},
		"the proxy wants a login":    {&http.Transport{Proxy: proxy(http.StatusProxyAuthRequired)}, false},
		"the proxy fails":            {&http.Transport{Proxy: proxy(http.StatusBadGateway)}, true},
	} {
		client := cloudformation.New(cloudformation.Options{
			Region: "eu-central-1", BaseEndpoint: &untrusted.URL, HTTPClient: &http.Client{Transport: c.transport}, RetryMaxAttempts: 1,
		})
		_, err := client.DescribeStacks(t.Context(), &cloudformation.DescribeStacksInput{})
		if err == nil || IsTemporary(err) != c.want {
			t.Errorf("%s: IsTemporary(%v) = %t, want %t", name, err, !c.want, c.want)
		}
	}
}

func TestRefusedTokenIsNotTemporary(t *testing.T) {
	for code, want := range map[string]bool{"ExpiredToken": false, "InvalidToken": false, "RequestTimeout": true} {
		if got := IsTemporary(&smithy.GenericAPIError{Code: code}); got != want {
			t.Errorf("IsTemporary(%s) = %t, want %t", code, got, want)
		}
	}
}
