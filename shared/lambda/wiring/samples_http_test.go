package wiring_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/aws/aws-lambda-go/events"

	"blindpost/shared/lambda/wiring"
)

// A device claims its id, registers for pushes and connects. It then repeats each step, as it would
// after a lost response.
func TestSampleDevice(t *testing.T) {
	fx := newFixture(t, wiring.Connect, "BLINDPOST_ORIGIN_SECRET_ARN="+secretARN)
	if out, err := fx.sample(wiring.Connect, "connect-device.json"); err != nil || strings.Contains(out, `"statusCode":2`) {
		t.Errorf("$connect before the claim = %s, %v, want a refusal", out, err)
	}
	for range 2 {
		fx.http("http-claim.json", 200, `{"claimed":true,"device_id":"01K5XT7Q2M8V3N6B4C9D0E1F2G"}`)
		fx.http("http-push.json", 200, `{"push_registration":"registered"}`)
		if out, err := fx.sample(wiring.Connect, "connect-device.json"); err != nil || !strings.Contains(out, `"statusCode":200`) {
			t.Errorf("$connect = %s, %v, want status 200", out, err)
		}
	}
	const token = "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8"
	fx.http("http-claim.json", 409, "", token, strings.ToLower(token[:1])+token[1:])
	fx.http("http-push.json", 401, "", "Bearer "+token, "Bearer "+strings.ToLower(token[:1])+token[1:])
	fx.http("http-push.json", 404, "", "/push", "/review")
	if log := string(fx.log.Bytes()); strings.Contains(log, token) {
		t.Errorf("the token was logged: %s", log)
	}
}

// http invokes functions/connect with a sample request, and checks the response. changes are as for sample.
func (fx *fixture) http(name string, status int, body string, changes ...string) {
	fx.t.Helper()
	out, err := fx.sample(wiring.Connect, name, changes...)
	var res events.APIGatewayV2HTTPResponse
	if err != nil || json.Unmarshal([]byte(out), &res) != nil || res.StatusCode != status || (body != "" && res.Body != body) {
		fx.t.Errorf("%s: %s, %v, want %d %s", name, out, err, status, body)
	}
}
