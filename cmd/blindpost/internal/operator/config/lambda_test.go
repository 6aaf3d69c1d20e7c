//go:build !noaws

package config

import (
	"io"
	"slices"
	"strings"
	"testing"

	"blindpost/shared/settings"
)

func TestLambdaSettings(t *testing.T) {
	front := func(more ...string) []string { return append([]string{"--lambda", "http://127.0.0.1:3001"}, more...) }
	for _, tt := range []struct {
		args []string
		want string // "" is fine
	}{
		{front(), ""},
		{front("--callback-listen", "10.0.0.5:8444"), ""},
		{front("--callback-listen", ":8444", "--callback-url", "https://f.example", "--callback-tls-cert", "c", "--callback-tls-key", "k"), ""},
		{front("--callback-listen", ":8444", "--callback-url", "https://f.example", "--behind-proxy", "10.0.0.0/8"), ""},
		{front("--callback-listen", ":8444", "--callback-url", "https://f.example:8444", "--acme-domain", "f.example"), ""},
		{front("--callback-listen", ":8444", "--callback-url", "https://f.example:8444", "--acme-domain", "other.example"), "in the clear"},
		{front("--lambda-ingress", "https://sqs.eu-central-1.amazonaws.com/1/i.fifo"), ""},
		{[]string{"--lambda", "lambda.eu-central-1.amazonaws.com"}, `--lambda "lambda.eu-central-1.amazonaws.com": it must be a URL`},
		{[]string{"--callback-url", "https://f.example"}, `--callback-url "https://f.example": it has no effect without lambda`},
		{[]string{"--lambda-message", "m"}, `--lambda-message "m": it has no effect without lambda`},
		{front("--lambda-message", " "), `--lambda-message " ": it must be text that is not empty`},
		{front("--lambda-ingress", "https://sqs.eu-central-1.amazonaws.com/1/jobs"), `jobs": it must be the URL of a FIFO queue`},
		{front("--lambda-timeout", "0s"), "--lambda-timeout"},
		{front("--max-live-frame", "5MiB", "--send-buffer", "6MiB"), `--max-live-frame "5MiB": a Lambda invocation carries at most`},
		{front("--callback-listen", "8444"), "--callback-listen"},
		{front("--callback-listen", ":8444", "--callback-url", "https://f.example"), "in the clear"},
		{front("--callback-listen", "203.0.113.1:8444"), "in the clear"},
		{front("--callback-listen", "127.0.0.1:0"), "callback-url: it is required"},
		{front("--callback-url", "http://f.example"), `--callback-url "http://f.example": callback address is not https`},
		{front("--callback-url", "https://f.example/"), `--callback-url "https://f.example/": it must be a URL such as https://relay.example.org, with no more than a host and a path, and no trailing slash`},
		{front("--callback-tls-cert", "c"), `--callback-tls-cert "c": it must be set together with callback-tls-key`},
		{front("--callback-secret-file", "f", "--callback-secret-arn", "arn:x"), `--callback-secret-file: it cannot be combined with`},
		{front("--callback-secret-arn", "the secret itself"), "not the secret itself"},
	} {
		_, err := Parse(tt.args, io.Discard)
		if (err == nil) != (tt.want == "") || (err != nil && !strings.Contains(err.Error(), tt.want)) {
			t.Errorf("%v: %v, want %q", tt.args, err, tt.want)
		}
	}
}

// Without --lambda every other setting of its group gets an error or a warning, so that none is ignored silently.
func TestLambdaGroupNeedsLambda(t *testing.T) {
	said := lines(t)
	said["callback-secret-arn"] = "arn:x"
	for _, s := range settings.All(settings.Binary) {
		if s.Group != settings.Lambda.Group || s.Name == settings.Lambda.Name {
			continue
		}
		v, err := parse(t, "", settings.Flag(s.Name), said[s.Name])
		if !slices.Contains(needTheirSwitch, s) {
			if err != nil || !slices.Equal(unusedSettings(v), []unused{{s, settings.Lambda.It()}}) {
				t.Errorf("%s gets no warning: %v", s.Name, err)
			}
		} else if err == nil || !strings.HasSuffix(err.Error(), ": it has no effect without lambda") {
			t.Errorf("setting %s alone gave the error %v, want one that names lambda", s.Name, err)
		}
	}
}
