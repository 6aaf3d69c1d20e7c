//go:build cdk

package relaystack

import (
	"github.com/aws/aws-cdk-go/awscdk/v2"
	"github.com/aws/aws-cdk-go/awscdk/v2/awsapigatewayv2"
	"github.com/aws/aws-cdk-go/awscdk/v2/awsapigatewayv2integrations"
	"github.com/aws/jsii-runtime-go"

	"blindpost/internal/aws/stackspec"
	declared "blindpost/shared/settings"
)

// newHTTPAPI creates the API for Agentknock's plain HTTP requests, such as claiming a device id and
// registering for pushes. Clients reach it through CloudFront, and functions/connect handles it.
func newHTTPAPI(stack awscdk.Stack) awsapigatewayv2.HttpApi {
	return awsapigatewayv2.NewHttpApi(stack, str("Http"), &awsapigatewayv2.HttpApiProps{
		Description:        str("Blindpost, the HTTP endpoints of Agentknock"),
		CreateDefaultStage: jsii.Bool(false),
	})
}

// newHTTP adds the routes and the stage of that API.
func (r *relayStack) newHTTP() {
	integration := r.httpIntegration("PostIntegration")
	for _, p := range stackspec.PostEndpoints() {
		r.http.AddRoutes(&awsapigatewayv2.AddRoutesOptions{
			Path: str(p.Route), Methods: &[]awsapigatewayv2.HttpMethod{awsapigatewayv2.HttpMethod_POST}, Integration: integration,
		})
	}
	props := &awsapigatewayv2.HttpStageProps{
		HttpApi:    r.http,
		AutoDeploy: jsii.Bool(true),
		Throttle: &awsapigatewayv2.ThrottleSettings{
			RateLimit:  jsii.Number(declared.ThrottleRate.Of(r.Values)),
			BurstLimit: jsii.Number(declared.ThrottleBurst.Of(r.Values)),
		},
	}
	r.httpStage = awsapigatewayv2.NewHttpStage(r.Stack, str("HttpStage"), props)
	r.newAccessLog(r.httpStage.Node().DefaultChild().(awsapigatewayv2.CfnStage), "HttpAccessLog", httpLogFields)
}

// httpIntegration lets one HTTP API call functions/connect.
func (r *relayStack) httpIntegration(id string) awsapigatewayv2.HttpRouteIntegration {
	return awsapigatewayv2integrations.NewHttpLambdaIntegration(str(id), r.functions["connect"].Function,
		&awsapigatewayv2integrations.HttpLambdaIntegrationProps{
			PayloadFormatVersion: awsapigatewayv2.PayloadFormatVersion_VERSION_2_0(),
			// One permission for the API instead of one for each route.
			ScopePermissionToRoute: jsii.Bool(false),
		})
}

// httpLogFields defines the HTTP API's access log. It has the route instead of the path, because
// the path contains a device id.
var httpLogFields = map[string]string{
	"requestId":          "$context.requestId",
	"route":              "$context.routeKey",
	"requestTimeEpoch":   "$context.requestTimeEpoch",
	"status":             "$context.status",
	"responseLength":     "$context.responseLength",
	"integrationStatus":  "$context.integration.status",
	"integrationLatency": "$context.integration.latency",
	"errorResponseType":  "$context.error.responseType",
}

// httpHost is the host name of the HTTP API.
func (r *relayStack) httpHost() string { return r.executeAPI(*r.http.ApiId()) }
