//go:build cdk

package relaystack

import (
	"strings"
	"testing"

	"github.com/aws/aws-cdk-go/awscdk/v2"
)

func TestTwoRelaysAreNeverOneStack(t *testing.T) {
	app := ownApp(t, nil)
	stage := func(id, account string) awscdk.Stage {
		return awscdk.NewStage(app, &id, &awscdk.StageProps{Env: &awscdk.Environment{Account: &account, Region: str("eu-central-1")}})
	}
	if name := *newRelay(t, stage("Prod", "111122223333"), Props{}).Stack.StackName(); name != "Blindpost" {
		t.Errorf("the first relay is %s, want the name that it is deployed with", name)
	}
	staging := stage("Staging", "111122223333")
	if _, err := New(staging, Props{Source: "../.."}); err == nil || !strings.Contains(err.Error(), "Prod/Blindpost and Staging/Blindpost") {
		t.Errorf("New in a second stage = %v, want an error that names both", err)
	}
	newRelay(t, staging, Props{Settings: contextOf("stack-name=Staging")})
	newRelay(t, stage("Elsewhere", "444455556666"), Props{})
}
