//go:build cdk

package relaystack

import (
	"strings"
	"testing"

	"github.com/aws/aws-cdk-go/awscdk/v2"
)

func TestAFunctionThatDependsOnRelaysGetsTheirEvents(t *testing.T) {
	app := ownApp(t, nil)
	own := ownFunction(app)
	for _, name := range []string{"A", "B"} {
		relay := newRelay(t, app, Props{Settings: contextOf("stack-name=" + name)})
		relay.OnEvents(own)
		relay.OnEvents(own) // which changes nothing
		own.AddEnvironment(str("RELAY_"+name), relay.URL, nil)
		relay.Control().GrantInvoke(own)
	}
	text := templateOf(t, awscdk.Stack_Of(own)).text
	for _, kind := range []string{"AWS::Logs::SubscriptionFilter", "AWS::Lambda::Permission"} {
		if n := strings.Count(text, kind); n != 6 {
			t.Errorf("the function's stack has %d of %s, want 6", n, kind)
		}
	}
}

func TestEventsNeedTheLogLevelInfo(t *testing.T) {
	for level, isRefused := range map[string]bool{"debug": false, "warn": true} {
		app := ownApp(t, nil)
		own := ownFunction(app)
		newRelay(t, app, Props{Settings: contextOf("log-level=" + level)}).OnEvents(own)
		if f := findings(own.Stack()); mentions(f, "log-level must be") != isRefused {
			t.Errorf("with log-level %s the findings are %q, want a refusal: %v", level, f, isRefused)
		}
	}
}
