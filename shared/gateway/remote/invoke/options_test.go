package invoke_test

import (
	"context"
	"strings"
	"testing"

	"blindpost/shared/gateway/remote/invoke"
)

func TestOptions(t *testing.T) {
	good := invoke.Options{
		Lambda: &rig{}, Functions: invoke.Functions{Connect: "c", Message: "m", Disconnect: "d"},
		Callback: "https://front.example/x", Check: shared(sharedSecret).Check,
	}
	if _, err := invoke.New(good); err != nil {
		t.Fatal(err)
	}
	for name, change := range map[string]func(*invoke.Options){
		"no Lambda":             func(o *invoke.Options) { o.Lambda = nil },
		"no secret":             func(o *invoke.Options) { o.Check = nil },
		"no name":               func(o *invoke.Options) { o.Functions.Message = "" },
		"queue without address": func(o *invoke.Options) { o.Ingress = &rig{} },
		"no callback":           func(o *invoke.Options) { o.Callback = "" },
		"callback in the clear": func(o *invoke.Options) { o.Callback = "http://front.example" },
		"too large to invoke":   func(o *invoke.Options) { o.Server.ReadLimit = 5 << 20 },
	} {
		o := good
		change(&o)
		if _, err := invoke.New(o); err == nil {
			t.Errorf("%s: New succeeded, want an error", name)
		}
	}
}

func TestClients(t *testing.T) {
	for address, want := range map[string]bool{
		"https://lambda.eu-central-1.amazonaws.com":               true,
		"https://vpce-1-2.lambda.eu-central-1.vpce.amazonaws.com": true,
		"https://lambda.cn-north-1.amazonaws.com.cn":              true,
		"http://127.0.0.1:3001":                                   false,
		"http://lambda.eu-central-1.amazonaws.com":                false, // requests without TLS are never signed
		"https://amazonaws.com.example":                           false,
		"lambda.eu-central-1.amazonaws.com":                       false,
		"https://u:p@127.0.0.1":                                   false,
		"":                                                        false,
		"https://sqs.eu-central-1.amazonaws.com/123/ingress.fifo": true,
	} {
		if got := invoke.IsAWS(address); got != want {
			t.Errorf("IsAWS(%q) = %v, want %v", address, got, want)
		}
	}
	ctx := context.Background()
	c, err := invoke.Clients{}.Lambda(ctx, "https://vpce-1-2.lambda.eu-west-3.vpce.amazonaws.com")
	if err != nil {
		t.Fatal(err)
	}
	if c.Options().Region != "eu-west-3" {
		t.Errorf("the client's region = %q, want eu-west-3", c.Options().Region)
	}
	if _, err := (invoke.Clients{}).Secret(ctx, "the secret itself"); err == nil || strings.Contains(err.Error(), "itself\"") {
		t.Errorf("Secret of a literal value = %v, want an error that does not quote it", err)
	}
}
