package wiring_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"blindpost/shared/gateway/apigw"
	"blindpost/shared/lambda/wiring"
)

// A frame whose record cannot be read is not dropped in silence: an error is logged and its connection
// ends, as with any other frame that fails. The message group names the connection. The record is then
// deleted, so it does not stay in the dead letters.
func TestUnreadableFrameEndsItsConnection(t *testing.T) {
	const good = `{"event":"MESSAGE","connectionId":"` + sampleID + `","domainName":"d.example","stage":"prod","messageId":"m=","requestTimeEpoch":"1790241143502","isBase64Encoded":false,"body":"AAAA"}`
	change := func(pair ...string) string {
		changed := strings.NewReplacer(pair...).Replace(good)
		if changed == good {
			t.Fatalf("%q changes nothing", pair)
		}
		return changed
	}
	for name, body := range map[string]string{
		"nothing":                         "",
		"no JSON":                         "x",
		"a call that Velocity left alone": change(`"1790241143502"`, `$util.urlEncode($context.requestTimeEpoch)`),
		"a variable that there is not":    change(`1790241143502`, `$context.requestTimeEpoch`),
		"a time that is none":             change(`"1790241143502"`, `true`),
		"an event that is none":           change(`MESSAGE`, `CONNECT`),
		"no connection":                   change(`"connectionId":"`+sampleID+`",`, ``),
		"a connection that is none":       change(sampleID, `$context connectionId`),
		"a text that is not base64":       change(`AAAA`, `!`),
		"a text that is a number":         change(`"AAAA"`, `7`),
		"half of it":                      good[:len(good)/2],
	} {
		t.Run(name, func(t *testing.T) {
			fx := newFixture(t, wiring.Message, "BLINDPOST_INGRESS_ATTEMPTS=3", "BLINDPOST_API_CALLBACK_URL=https://k3v9example.execute-api.eu-central-1.amazonaws.com/prod")
			quoted, err := json.Marshal(body)
			if err != nil {
				t.Fatal(err)
			}
			deliver := func(attempt, want string) {
				t.Helper()
				out, err := fx.Invoke(t.Context(), wiring.Message, []byte(`{"Records":[{"messageId":"m","receiptHandle":"r","attributes":{"ApproximateReceiveCount":"`+attempt+
					`","MessageGroupId":"`+sampleID+`"},"body":`+string(quoted)+`}]}`))
				if err != nil || string(out) != want {
					t.Errorf("attempt %s: %s, %v, want %s", attempt, out, err, want)
				}
			}
			deliver("1", `{"batchItemFailures":[{"itemIdentifier":"m"}]}`)
			if len(fx.peers.ended) != 0 {
				t.Errorf("the first failure has ended %q, want no connection closed yet", fx.peers.ended)
			}
			deliver("3", `{"batchItemFailures":[]}`)
			if !slices.Equal(fx.peers.ended, []string{sampleID}) {
				t.Errorf("closed the connections %q, want only %s", fx.peers.ended, sampleID)
			}
			if log := string(fx.log.Bytes()); !strings.Contains(log, `"level":"ERROR","msg":"`+apigw.GaveUpMessage) || strings.Contains(log, "AAAA") {
				t.Errorf("logged %s, want the give-up error without the frame's text", log)
			}
		})
	}
}

// A failing job must not close the connection whose message group it shares.
func TestJobThatFailsEndsNoConnection(t *testing.T) {
	fx := newFixture(t, wiring.Message, "BLINDPOST_INGRESS_ATTEMPTS=3", "BLINDPOST_API_CALLBACK_URL=https://k3v9example.execute-api.eu-central-1.amazonaws.com/prod")
	out, err := fx.Invoke(t.Context(), wiring.Message, []byte(`{"Records":[{"messageId":"m","receiptHandle":"r","attributes":{"ApproximateReceiveCount":"3","MessageGroupId":"`+sampleID+
		`"},"body":"{\"kind\":\"nothing that there is\"}"}]}`))
	if err != nil || string(out) != `{"batchItemFailures":[{"itemIdentifier":"m"}]}` || len(fx.peers.ended) != 0 {
		t.Errorf("an unknown job returned %s, %v and closed %q, want a batch item failure and no close", out, err, fx.peers.ended)
	}
}
