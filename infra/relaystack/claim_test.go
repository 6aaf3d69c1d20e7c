//go:build cdk

package relaystack

import (
	"strings"
	"testing"

	"github.com/aws/aws-cdk-go/awscdk/v2"
	"github.com/aws/constructs-go/constructs/v10"
)

// environmentOf reads ACCOUNT/REGION, of which either may be empty.
func environmentOf(text string) *awscdk.Environment {
	var env awscdk.Environment
	account, region, _ := strings.Cut(text, "/")
	if account != "" {
		env.Account = &account
	}
	if region != "" {
		env.Region = &region
	}
	return &env
}

func TestTwoRelaysAreNeverOneStack(t *testing.T) {
	const production = "111122223333/eu-central-1"
	app := ownApp(t, nil)
	stage := func(id, env string) awscdk.Stage {
		return awscdk.NewStage(app, &id, &awscdk.StageProps{Env: environmentOf(env)})
	}
	if name := *newRelay(t, stage("Prod", production), Props{}).Stack.StackName(); name != "Blindpost" {
		t.Errorf("the first relay is %s, want the name that it is deployed with", name)
	}
	staging := stage("Staging", production)
	for _, c := range []struct {
		scope constructs.Construct
		own   *awscdk.Environment
	}{
		{scope: staging},
		{scope: stage("Anywhere", "/")}, // with production's credentials
		{scope: stage("AnyAccount", "/eu-central-1")},
		{scope: stage("AnyRegion", "111122223333/")},
		{scope: stage("Overridden", "444455556666/us-east-1"), own: environmentOf(production)},
		{scope: constructs.NewConstruct(app, str("NoStage"))},
	} {
		_, err := New(c.scope, Props{Source: "../..", Env: c.own})
		both := "Prod/Blindpost and " + *c.scope.Node().Id() + "/Blindpost"
		if err == nil || !strings.Contains(err.Error(), both) || !strings.Contains(err.Error(), "stack-name") {
			t.Errorf("New = %v, want an error that names %s, and stack-name", err, both)
		}
	}
	newRelay(t, staging, Props{Settings: contextOf("stack-name=Staging")})
	newRelay(t, stage("OtherAccount", "444455556666/eu-central-1"), Props{})
	newRelay(t, stage("OtherRegion", "/us-east-1"), Props{})
}

// The CDK stages each folder only once, so the second relay would get the programs of the first.
func TestRelaysOfOneNameAndStageHaveTheirOwnCode(t *testing.T) {
	app := ownApp(t, nil)
	for region, want := range map[string]string{"eu-central-1": "arm64", "us-east-1": "amd64"} {
		relay := newRelay(t, constructs.NewConstruct(app, &region), Props{
			Env:      environmentOf("/" + region),
			Settings: contextOf("architecture=" + strings.Replace(want, "amd64", "x86_64", 1)),
		})
		if code := stagedCode(t, relay.Message); code != want {
			t.Errorf("in %s the code is %q, want %q", region, code, want)
		}
	}
}
