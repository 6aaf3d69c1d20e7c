package wiring_test

import (
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/aws/aws-lambda-go/lambdacontext"

	"blindpost/functions/internal/wiring"
	"blindpost/shared/gateway/apigw/record"
)

const scheduled = "../../sweeper/testdata/schedule.json"

func TestScheduleOnlyKeepsOthersWarm(t *testing.T) {
	for _, f := range []wiring.Function{wiring.Connect, wiring.Message} {
		d := newDesk(t, f)
		if out, err := d.Invoke(t.Context(), f, readEvent(t, scheduled)); err != nil || string(out) != "{}" {
			t.Errorf("%s answers %s, %v", f, out, err)
		}
		d.wantAsked()
	}
}

func TestPrepare(t *testing.T) {
	d := newDesk(t, wiring.Disconnect)
	d.Prepare(t.Context(), wiring.Disconnect)
	d.wantAsked("sqs")

	d = newDesk(t, wiring.Connect)
	d.fail["table"] = errors.New("not yet")
	d.Prepare(t.Context(), wiring.Connect)
	d.wantAsked("sqs", "table")
	delete(d.fail, "table")
	if out, err := d.sample(wiring.Connect, "connect.json"); err != nil || !strings.Contains(out, `"statusCode":200`) {
		t.Errorf("after a failure at the start, the answer is %s, %v", out, err)
	}
}

// With frame-function, the route $default calls functions/disconnect.
func TestDisconnectQueuesFrames(t *testing.T) {
	d := newDesk(t, wiring.Disconnect)
	if _, err := d.Invoke(t.Context(), wiring.Disconnect, readEvent(t, "../../message/testdata/frame-direct.json")); err != nil {
		t.Fatal(err)
	}
	bodies := d.sqs.Bodies(d.ingress)
	if len(bodies) != 1 {
		t.Fatalf("the queue holds %q", bodies)
	}
	r, ok, err := record.Parse(bodies[0])
	if err != nil || !ok {
		t.Fatalf("%s is no record: %v", bodies[0], err)
	}
	if text, _ := r.Text(); r.Event != record.Message || r.ConnectionID != sampleID || text != "cgA=" {
		t.Errorf("the record is %+v", r)
	}
	d.wantAsked("sqs")
}

func TestLogLinesHaveTheRequestID(t *testing.T) {
	d := newDesk(t, wiring.Message)
	// The function logs the first failure, and the queue's consumer the second.
	for id, event := range map[string]string{"one": "no JSON", "two": `{"Records":[{"body":"no JSON"}]}`} {
		before := len(d.log.Bytes())
		d.Invoke(lambdacontext.NewContext(t.Context(), &lambdacontext.LambdaContext{AwsRequestID: id}), wiring.Message, []byte(event))
		logged := string(d.log.Bytes()[before:])
		if logged == "" || strings.Count(logged, `"requestId":"`+id+`"`) != strings.Count(logged, "\n") {
			t.Errorf("the request %s has logged %q", id, logged)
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
