package wiring_test

import (
	"encoding/json"
	"testing"

	"github.com/aws/aws-lambda-go/events"

	"blindpost/shared/lambda/wiring"
)

// Our own front forwards a plain GET of a WebSocket path, which must get 426.
func TestUpgradeRequired(t *testing.T) {
	h := open(t, false, false)
	for path, want := range map[string]int{"/v1/ws": 426, "/v1/nothing": 404} {
		e := events.APIGatewayV2HTTPRequest{Version: "2.0", RawPath: path, RouteKey: "$default"}
		e.RequestContext.HTTP.Method = "GET"
		e.RequestContext.HTTP.Path = path
		payload, err := json.Marshal(e)
		if err != nil {
			t.Fatal(err)
		}
		out, err := h.Invoke(wiring.Connect, payload)
		var res events.APIGatewayV2HTTPResponse
		if err != nil || json.Unmarshal(out, &res) != nil || res.StatusCode != want {
			t.Errorf("GET %s: error %v, response %s, want status %d", path, err, out, want)
		}
	}
}
