//go:build cdk

package relaystack

import (
	"encoding/json"
	"fmt"

	"github.com/aws/aws-cdk-go/awscdk/v2"
	"github.com/aws/aws-cdk-go/awscdk/v2/awsapigateway"
	"github.com/aws/aws-cdk-go/awscdk/v2/awsapigatewayv2"
	"github.com/aws/aws-cdk-go/awscdk/v2/awsapigatewayv2integrations"
	"github.com/aws/aws-cdk-go/awscdk/v2/awsiam"
	"github.com/aws/constructs-go/constructs/v10"
	"github.com/aws/jsii-runtime-go"

	"blindpost/internal/aws/stackspec"
	"blindpost/shared/gateway/apigw/record"
	declared "blindpost/shared/settings"
)

// stageName is the path of the API's own address.
const stageName = "prod"

// routeSelection names a property that no protocol has in its frames. So every frame goes to
// $default, even the JSON {"action":"$disconnect"}.
const routeSelection = "$request.body.blindpostRoute"

func newAPI(stack awscdk.Stack) awsapigatewayv2.WebSocketApi {
	return awsapigatewayv2.NewWebSocketApi(stack, str("Api"), &awsapigatewayv2.WebSocketApiProps{
		Description:              str("Blindpost"),
		RouteSelectionExpression: str(routeSelection),
	})
}

// apiHost returns the API's own host name. It does not refer to the stage, because the stage is
// created after the functions, which need this address.
func (r *relayStack) apiHost() string { return r.executeAPI(*r.api.ApiId()) }

func (r *relayStack) executeAPI(id string) string {
	return fmt.Sprintf("%s.execute-api.%s.%s", id, *r.Region(), *r.UrlSuffix())
}

func (r *relayStack) apiURL() string { return "wss://" + r.apiHost() + "/" + stageName }

// callbackURL returns the address of the @connections API. It is the API's own even with a custom
// domain, because only that address serves every connection.
func (r *relayStack) callbackURL() string { return "https://" + r.apiHost() + "/" + stageName }

func (r *relayStack) newRoutes() {
	r.routes = map[string]awsapigatewayv2.WebSocketRoute{}
	call := func(id, name string) awsapigatewayv2.WebSocketRouteIntegration {
		return awsapigatewayv2integrations.NewWebSocketLambdaIntegration(str(id), r.functions[name].Function, nil)
	}
	add := func(route string, integration awsapigatewayv2.WebSocketRouteIntegration) awsapigatewayv2.WebSocketRoute {
		r.routes[route] = r.api.AddRoute(str(route), &awsapigatewayv2.WebSocketRouteOptions{Integration: integration})
		return r.routes[route]
	}
	add("$connect", call("ConnectIntegration", "connect"))
	if declared.FrameFunction.Of(r.Values) {
		route := add("$default", call("Function", "disconnect")).Node()
		// awsstack.Render makes the same two resources, and cannot compute the CDK's ids.
		route.FindChild(str("Function")).Node().DefaultChild().(awscdk.CfnResource).OverrideLogicalId(str("FrameFunctionIntegration"))
		route.FindChild(str("Function-Permission")).(awscdk.CfnResource).OverrideLogicalId(str("FrameFunctionPermission"))
	} else {
		add("$default", r.newFrameIntegration())
	}
	add("$disconnect", call("DisconnectIntegration", "disconnect"))
}

// newFrameIntegration puts frames into the ordered queue without a function in
// between. API Gateway handles the frames of one connection in parallel; the queue
// keeps the order in which they reach it, which need not be the client's.
func (r *relayStack) newFrameIntegration() awsapigatewayv2.WebSocketRouteIntegration {
	role := awsiam.NewRole(r.Stack, str("FrameRole"), &awsiam.RoleProps{
		Description: str("Blindpost: API Gateway puts frames into the queue"),
		AssumedBy:   awsiam.NewServicePrincipal(str("apigateway.amazonaws.com"), nil),
		InlinePolicies: &map[string]awsiam.PolicyDocument{"permissions": document([]permission{
			{[]string{"sqs:SendMessage"}, []string{*r.queues.ingress.QueueArn()}},
		})},
	})
	uri := fmt.Sprintf("arn:%s:apigateway:%s:sqs:path/%s/%s",
		*r.Partition(), *r.Region(), *r.Account(), *r.queues.ingress.QueueName())
	return awsapigatewayv2integrations.NewWebSocketAwsIntegration(str("FrameIntegration"),
		&awsapigatewayv2integrations.WebSocketAwsIntegrationProps{
			IntegrationMethod:           str("POST"),
			IntegrationUri:              &uri,
			CredentialsRole:             role,
			PassthroughBehavior:         awsapigatewayv2.PassthroughBehavior_NEVER,
			RequestParameters:           &map[string]*string{"integration.request.header.Content-Type": str("'" + record.ContentType + "'")},
			TemplateSelectionExpression: str(record.TemplateKey),
			RequestTemplates:            &map[string]*string{record.TemplateKey: str(record.FrameTemplate)},
		})
}

// accessLogFields defines the access log, which has one line for each connect, frame, disconnect
// and call of @connections. It has no path and no query, where protocols carry tokens, and no
// client address. The log costs by the byte, hence the short names; CloudWatch adds the time.
//
// A WebSocket API leaves $context.integration.* empty. $context.error.message is left out, because
// it may quote a request.
var accessLogFields = map[string]string{
	"id":    "$context.requestId", // API Gateway refuses a format without it
	"conn":  "$context.connectionId",
	"event": "$context.eventType",
	"http":  "$context.status",
	"ms":    "$context.integrationLatency",
	"error": "$context.error.responseType",
}

func (r *relayStack) newStage() {
	s := r.settings
	rate, burst := declared.ThrottleRate.Of(s.Values), declared.ThrottleBurst.Of(s.Values)
	callRate, callBurst := stackspec.CallThrottle(rate, burst)
	r.stage = awsapigatewayv2.NewWebSocketStage(r.Stack, str("Stage"), &awsapigatewayv2.WebSocketStageProps{
		WebSocketApi: r.api,
		StageName:    str(stageName),
		AutoDeploy:   jsii.Bool(true),
		Throttle:     &awsapigatewayv2.ThrottleSettings{RateLimit: jsii.Number(callRate), BurstLimit: jsii.Number(callBurst)},
	})
	cfn := r.stage.Node().DefaultChild().(awsapigatewayv2.CfnStage)
	byRoute := map[string]any{}
	for _, key := range stackspec.Routes() {
		// The CDK passes this JSON on as it is, so the keys are spelled as in CloudFormation.
		byRoute[key] = map[string]any{"ThrottlingRateLimit": rate, "ThrottlingBurstLimit": burst}
		// API Gateway refuses the settings of a route that does not exist yet.
		r.stage.Node().AddDependency(r.routes[key].Node().DefaultChild())
	}
	cfn.SetRouteSettings(byRoute)
	r.newAccessLog(cfn, "AccessLog", accessLogFields)
	if declared.AccessLog.Of(s.Values) && declared.APILoggingRole.Of(s.Values) {
		r.delayStageAfter(r.newLoggingRole())
	}
}

// newAccessLog adds a stage's log group, and lets the stage write to it if the access log is on. The group exists in
// either case, so that turning the log off deletes no line before its time. An empty group costs nothing.
func (r *relayStack) newAccessLog(stage awsapigatewayv2.CfnStage, id string, fields map[string]string) {
	group := r.newLogGroup(r.Stack, id)
	if !declared.AccessLog.Of(r.Values) {
		return
	}
	format, err := json.Marshal(fields)
	if err != nil {
		panic(err) // a map of strings always marshals
	}
	stage.SetAccessLogSettings(&awsapigatewayv2.CfnStage_AccessLogSettingsProperty{
		DestinationArn: str(r.arn("logs", "log-group:"+*group.LogGroupName())),
		Format:         str(string(format)),
	})
}

// delayStageAfter gives a new logging role time to come into force, for which AWS names no bound. CloudFormation has no
// pause, so the event source and the schedule, which are slow to create, go between the role and the stage.
func (r *relayStack) delayStageAfter(account awsapigateway.CfnAccount) {
	r.stage.Node().AddDependency(account)
	for _, slow := range []constructs.IConstruct{r.ingressSource, r.schedule} {
		resource := slow.Node().DefaultChild()
		resource.Node().AddDependency(account)
		r.stage.Node().AddDependency(resource)
	}
}

// newLoggingRole lets API Gateway write logs. That is a setting of the whole
// region of an account, and without it no WebSocket API can have an access log. It
// stays when the stack is deleted, since other APIs may use it by then, but not when the
// first deployment fails.
func (r *relayStack) newLoggingRole() awsapigateway.CfnAccount {
	r.loggingRole = awsiam.NewRole(r.Stack, str("ApiLoggingRole"), &awsiam.RoleProps{
		Description: str("API Gateway writes logs to CloudWatch (for all APIs of the region)"),
		AssumedBy:   awsiam.NewServicePrincipal(str("apigateway.amazonaws.com"), nil),
		ManagedPolicies: &[]awsiam.IManagedPolicy{awsiam.ManagedPolicy_FromAwsManagedPolicyName(
			str("service-role/AmazonAPIGatewayPushToCloudWatchLogs"))},
	})
	r.loggingRole.ApplyRemovalPolicy(awscdk.RemovalPolicy_RETAIN_ON_UPDATE_OR_DELETE)
	account := awsapigateway.NewCfnAccount(r.Stack, str("ApiAccount"), &awsapigateway.CfnAccountProps{
		CloudWatchRoleArn: r.loggingRole.RoleArn(),
	})
	// In an account that never had an API, CloudFormation can set the role only after one exists.
	account.Node().AddDependency(r.api.Node().DefaultChild())
	account.ApplyRemovalPolicy(awscdk.RemovalPolicy_RETAIN_ON_UPDATE_OR_DELETE, nil)
	return account
}
