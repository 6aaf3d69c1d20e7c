//go:build cdk

package relaystack_test

import (
	"log"

	"github.com/aws/aws-cdk-go/awscdk/v2"

	"blindpost/infra/relaystack"
)

// This example is a CDK app with a private relay, and an output of its own in the relay's stack.
func Example_app() {
	app := awscdk.NewApp(nil)
	relay, err := relaystack.New(app, relaystack.Props{})
	if err != nil {
		log.Fatal(err)
	}
	awscdk.NewCfnOutput(relay.Stack, new("RelayURL"), &awscdk.CfnOutputProps{Value: relay.URL})
	app.Synth(nil)
}
