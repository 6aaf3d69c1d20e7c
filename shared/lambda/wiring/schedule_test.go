package wiring_test

import (
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/aws/aws-lambda-go/lambdacontext"

	"blindpost/shared/gateway/apigw/record"
	"blindpost/shared/lambda/wiring"
)

const scheduled = "../../../functions/sweeper/testdata/schedule.json"

func TestScheduleOnlyKeepsOthersWarm(t *testing.T) {
	for _, f := range []wiring.Function{wiring.Connect, wiring.Message} {
		fx := newFixture(t, f)
		if out, err := fx.Invoke(t.Context(), f, readEvent(t, scheduled)); err != nil || string(out) != "{}" {
			t.Errorf("%s answers %s, %v, want {}", f, out, err)
		}
		fx.wantServices()
	}
}

// Prepare creates only the AWS clients that the function needs. If that fails, the first request tries again.
func TestPrepare(t *testing.T) {
	fx := newFixture(t, wiring.Disconnect)
	fx.Prepare(t.Context(), wiring.Disconnect)
	fx.wantServices("sqs")

	fx = newFixture(t, wiring.Connect)
	fx.fail["table"] = errors.New("not yet")
	fx.Prepare(t.Context(), wiring.Connect)
	fx.wantServices("sqs", "table")
	delete(fx.fail, "table")
	if out, err := fx.sample(wiring.Connect, "connect.json"); err != nil || !strings.Contains(out, `"statusCode":200`) {
		t.Errorf("after a failure at the start, the answer is %s, %v, want status 200", out, err)
	}
}

// With frame-function, the route $default calls functions/disconnect.
func TestDisconnectQueuesFrames(t *testing.T) {
	fx := newFixture(t, wiring.Disconnect)
	if _, err := fx.Invoke(t.Context(), wiring.Disconnect, readEvent(t, "../../../functions/message/testdata/frame-direct.json")); err != nil {
		t.Fatal(err)
	}
	bodies := fx.sqs.Bodies(fx.ingress)
	if len(bodies) != 1 {
		t.Fatalf("the queue holds %q, want one record", bodies)
	}
	r, ok, err := record.Parse(bodies[0])
	if err != nil || !ok {
		t.Fatalf("record.Parse(%s) found no record: %v", bodies[0], err)
	}
	if text, _ := r.Text(); r.Event != record.Message || r.ConnectionID != sampleID || text != "cgA=" {
		t.Errorf("the record is %+v, want the sample frame", r)
	}
	fx.wantServices("sqs")
}

func TestLogLinesHaveTheRequestID(t *testing.T) {
	fx := newFixture(t, wiring.Message)
	// The function logs the first failure, and the queue's consumer the second.
	for id, event := range map[string]string{"one": "no JSON", "two": `{"Records":[{"body":"no JSON"}]}`} {
		before := len(fx.log.Bytes())
		fx.Invoke(lambdacontext.NewContext(t.Context(), &lambdacontext.LambdaContext{AwsRequestID: id}), wiring.Message, []byte(event))
		logged := string(fx.log.Bytes()[before:])
		if logged == "" || strings.Count(logged, `"requestId":"`+id+`"`) != strings.Count(logged, "\n") {
			t.Errorf("the request %s has logged %q, want its id in every line", id, logged)
		}
	}
}

func readEvent(t *testing.T, name string) []byte {
	t.Helper()
	event, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return event
}
