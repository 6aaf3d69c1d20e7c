//go:build cdk

package relaystack

import (
	"encoding/json"
	"strings"
	"testing"
)

// The HTTP API has one route for each endpoint, and each goes to functions/connect.
func TestHTTP(t *testing.T) {
	tm := synth(t, "edge", variants["edge"]).template
	tm.get(t, "Http", "AWS::ApiGatewayV2::Api").want(t, map[string]string{
		"ProtocolType": "HTTP", "CorsConfiguration": "", "DisableExecuteApiEndpoint": "", "Target": "",
	})
	var routes []string
	for _, r := range tm.ofType("AWS::ApiGatewayV2::Route") {
		if r.at("ApiId") != "${Http}" {
			continue
		}
		r.want(t, map[string]string{"AuthorizationType": "NONE"})
		routes = append(routes, r.at("RouteKey"))
		id := strings.TrimSuffix(strings.TrimPrefix(r.at("Target"), "integrations/${"), "}")
		tm.get(t, id, "AWS::ApiGatewayV2::Integration").want(t, map[string]string{
			"IntegrationType": "AWS_PROXY", "IntegrationUri": "${Connect.Arn}", "PayloadFormatVersion": "2.0", "RequestParameters": "",
		})
	}
	var want []string
	for _, verb := range []string{"claim", "address", "pairing", "push", "delete", "review", "subscription/{action}"} {
		want = append(want, "POST /v1/device/{device_id}/"+verb)
	}
	same(t, "routes", routes, want)
}

func TestHTTPStage(t *testing.T) {
	stage := synth(t, "edge", variants["edge"]).template.get(t, "HttpStage", "AWS::ApiGatewayV2::Stage")
	stage.want(t, map[string]string{
		"ApiId": "${Http}", "StageName": "$default", "AutoDeploy": "true",
		"DefaultRouteSettings.ThrottlingRateLimit": "20", "DefaultRouteSettings.ThrottlingBurstLimit": "200",
		"AccessLogSettings.DestinationArn": "arn:${AWS::Partition}:logs:${AWS::Region}:${AWS::AccountId}:log-group:${HttpAccessLog}",
	})
	format := stage.at("AccessLogSettings.Format")
	// Agentknock's "AI review" has a command line in its body, and the text of an error could quote that.
	for _, never := range []string{"path", "querystring", "identity", "authorizer", "header", "body", "message", "integration.error"} {
		if strings.Contains(strings.ToLower(format), never) {
			t.Errorf("the access log has %s: %s", never, format)
		}
	}
	if !json.Valid([]byte(format)) || !strings.Contains(format, "$context.routeKey") {
		t.Errorf("the access log has %s, want JSON with $context.routeKey", format)
	}
	synth(t, "everything", everything).template.get(t, "HttpStage", "AWS::ApiGatewayV2::Stage").want(t, map[string]string{
		"DefaultRouteSettings.ThrottlingRateLimit": "50", "DefaultRouteSettings.ThrottlingBurstLimit": "60",
	})
	unlogged := synth(t, "no log", variants["no log"]).template
	unlogged.get(t, "HttpStage", "AWS::ApiGatewayV2::Stage").want(t, map[string]string{"AccessLogSettings": ""})
	unlogged.get(t, "HttpAccessLog", "AWS::Logs::LogGroup").want(t, map[string]string{"RetentionInDays": "14"})
	for id, a := range synth(t, "plain", nil).template.ofType("AWS::ApiGatewayV2::Api") {
		if a.at("ProtocolType") != "WEBSOCKET" && id != "App" {
			t.Errorf("there is an API %s that no path of Agentknock leads to", id)
		}
	}
}
