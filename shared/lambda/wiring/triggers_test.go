package wiring_test

import (
	"strings"
	"testing"

	"blindpost/internal/wire/frameretry"
	"blindpost/shared/gateway/apigw"
	"blindpost/shared/lambda/wiring"
)

// The table may be the reason why the front gave the frame up, so the report must be logged without it.
func TestReportOfAGivenUpFrameNeedsNoService(t *testing.T) {
	fx := newFixture(t, wiring.Message)
	report := `{"requestContext":{"eventType":"` + frameretry.GaveUp + `","connectionId":"` + sampleID + `"}}`
	if out, err := fx.Invoke(t.Context(), wiring.Message, []byte(report)); err != nil || !strings.Contains(string(out), `"statusCode":200`) {
		t.Errorf("Invoke with a report = %s, %v, want status 200", out, err)
	}
	if log := string(fx.log.Bytes()); !strings.Contains(log, apigw.GaveUpMessage) {
		t.Errorf("the log is %s, want %q in it", log, apigw.GaveUpMessage)
	}
	fx.wantServices()
}

func TestWebAppNeedsNoService(t *testing.T) {
	fx := newFixture(t, wiring.Connect, withAPI)
	if res, _ := fx.request(appRoute, "/app/", nil); res.StatusCode != 200 {
		t.Errorf("GET /app/ has the status %d, want 200", res.StatusCode)
	}
	fx.wantServices()
}

// An HTTP request is served even if one of its fields has another type in the events of the other triggers.
func TestHTTPRequestNeedNotDecodeAsAnotherEvent(t *testing.T) {
	fx := newFixture(t, wiring.Connect, withAPI)
	request := `{"source":7,"routeKey":"` + appRoute + `","rawPath":"/app/","requestContext":{"http":{"method":"GET"}}}`
	if out, err := fx.Invoke(t.Context(), wiring.Connect, []byte(request)); err != nil || !strings.Contains(string(out), `"statusCode":200`) {
		t.Errorf("Invoke with an HTTP request = %.100s, %v, want status 200", out, err)
	}
}
