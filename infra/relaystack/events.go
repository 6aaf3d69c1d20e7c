//go:build cdk

package relaystack

import (
	"log/slog"

	"github.com/aws/aws-cdk-go/awscdk/v2"
	"github.com/aws/aws-cdk-go/awscdk/v2/awslambda"
	"github.com/aws/aws-cdk-go/awscdk/v2/awslogs"
	"github.com/aws/aws-cdk-go/awscdk/v2/awslogsdestinations"
	"github.com/aws/constructs-go/constructs/v10"

	declared "blindpost/shared/settings"
)

// eventFilter selects the lines that docs/relay/relay-reference.md calls events.
const eventFilter = `{ $.event = "*" }`

// OnEvents sends the events in the relay's log to a function in the same account and region. The subscriptions belong to
// the function's stack, so that stack can depend on the relay, and the relay does not depend on it.
//
// The setting log-level must be info or debug. Otherwise the function's stack gets an error annotation.
func (r *Relay) OnEvents(target awslambda.IFunction) {
	// A stack may have several such functions, and each may follow several relays.
	id := str("BlindpostEvents" + (*r.Stack.Node().Addr())[:10] + (*target.Node().Addr())[:10])
	if target.Stack().Node().TryFindChild(id) != nil {
		return
	}
	scope := constructs.NewConstruct(target.Stack(), id)
	if declared.LogLevel.Of(r.parts.Values) > slog.LevelInfo {
		awscdk.Annotations_Of(scope).AddError(str("blindpost:log-level must be info or debug for OnEvents, because the relay otherwise logs almost no events"))
	}
	// Disconnect only fills the queue. Control writes to the log of Sweeper.
	for _, f := range []awslambda.Function{r.Connect, r.Message, r.Sweeper} {
		awslogs.NewSubscriptionFilter(scope, f.Node().Id(), &awslogs.SubscriptionFilterProps{
			LogGroup:      f.LogGroup(),
			FilterPattern: awslogs.FilterPattern_Literal(str(eventFilter)),
			Destination:   awslogsdestinations.NewLambdaDestination(target, nil),
		})
	}
}
