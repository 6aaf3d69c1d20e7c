package wake

import (
	"encoding/json"
	"reflect"
	"testing"
	"time"

	"blindpost/shared/relay/core"
)

// Queues hold bodies across an upgrade and a rollback, so each key must keep its name and its meaning.
func TestJobBodiesKeepTheirKeys(t *testing.T) {
	checkBody(t, "push", `{"g":"group","m":"member","s":1,"c":"conn","w":true,"n":2,"r":3,"b":4,"f":5,`+
		`"e":{"l":"mailbox","f":"AQI=","u":6,"o":true,"r":7},"k":{"n":8,"u":9,"t":10},"u":11,"l":12}`,
		PushBody{
			Group: "group", Member: "member", Seq: 1, Conn: "conn", Paced: true, Tries: 2, Unanswered: 3, Began: 4, RetryAfter: 5,
			Message: &core.MessagePush{MailboxID: "mailbox", Frame: []byte{1, 2}, Until: 6, LowUrgency: true, Repeat: 7},
			Shared:  sharedWake{Number: 8, Until: 9, Tail: 10},
			Due:     11, TakeoverWait: 12,
		})
	checkBody(t, "push", `{"g":"group","m":"member"}`, PushBody{Group: "group", Member: "member"})
	checkBody(t, "silent", `{"g":"group","m":"member","s":1,"c":"conn","n":1,"l":2000000000}`,
		silentBody{Group: "group", Member: "member", Seq: 1, Conn: "conn", ExtraChecks: 1, Waited: 2 * time.Second})
	checkBody(t, "silent", `{"g":"group","m":"member","c":"conn"}`, silentBody{Group: "group", Member: "member", Conn: "conn"})
}

func checkBody[B core.JobBody](t *testing.T, kind, text string, body B) {
	t.Helper()
	if body.Kind() != kind {
		t.Errorf("Kind of %T = %q, want %q", body, body.Kind(), kind)
	}
	var decoded B
	if err := json.Unmarshal([]byte(text), &decoded); err != nil || !reflect.DeepEqual(decoded, body) {
		t.Errorf("the %s job %s is decoded as %+v, %v, want %+v", kind, text, decoded, err, body)
	}
	if encoded, _ := json.Marshal(body); string(encoded) != text {
		t.Errorf("the %s job %+v is encoded as %s, want %s", kind, body, encoded, text)
	}
}
