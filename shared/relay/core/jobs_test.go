package core

import (
	"context"
	"encoding/json"
	"testing"
	"time"

	"blindpost/shared/push"
	"blindpost/shared/queue"
)

// Queues hold bodies across an upgrade and a rollback, so each key must keep its name and its meaning.
func TestJobBodiesKeepTheirKeys(t *testing.T) {
	opened := time.Date(2027, 1, 2, 3, 4, 5, 0, time.UTC)
	checkBody(t, "gone", `{"g":"group","m":"member","c":"conn"}`,
		lostBody{Group: "group", Member: "member", Conn: "conn"})
	checkBody(t, "end", `{"g":"group","m":"member","c":"conn","n":2}`,
		endBody{Group: "group", Member: "member", Conn: "conn", Recheck: 2})
	checkBody(t, "end", `{"c":"conn"}`, endBody{Conn: "conn"})
	checkBody(t, "pump", `{"c":"conn","u":7,"d":"skald","a":"2027-01-02T03:04:05Z"}`,
		drainBody{Conn: "conn", Due: 7, Dialect: "skald", At: opened})
	checkBody(t, "pump", `{"c":"conn"}`, drainBody{Conn: "conn"})
	checkBody(t, "forget", `{"g":"group","m":"member","t":"token","p":1}`,
		ForgetBody{Group: "group", Member: "member", Token: "token", Platform: push.Platform(1)})
	checkBody(t, "closed", `{"c":"conn"}`, closedBody{Conn: "conn"})
	checkBody(t, "presence", `{"g":"group","m":"member","c":"conn","s":1}`,
		presenceBody{Group: "group", Member: "member", Conn: "conn", Stale: staleOnline})
	checkBody(t, "suspended", `{"g":"group"}`, suspendedBody{Group: "group"})
}

func checkBody[B JobBody](t *testing.T, kind, text string, body B) {
	t.Helper()
	same(t, "the kind", body.Kind(), kind)
	var decoded B
	if err := json.Unmarshal([]byte(text), &decoded); err != nil {
		t.Errorf("decode %s: %v", text, err)
	}
	same(t, "the decoded body of "+kind, decoded, body)
	encoded, _ := json.Marshal(body)
	same(t, "the encoded body of "+kind, string(encoded), text)
}

// sentJobs is a queue that only keeps what it is sent.
type sentJobs []queue.Job

func (s *sentJobs) Send(_ context.Context, j queue.Job) error {
	*s = append(*s, j)
	return nil
}

// The body is the same in each case, so a function of any release can run the job.
func TestEndJobWaitsForTheRestOfItsSecond(t *testing.T) {
	for _, tt := range []struct {
		name       string
		since, due time.Time
	}{
		{"since now", noon, noon.Add(endAfter)},
		{"for 300 ms", noon.Add(-300 * time.Millisecond), noon.Add(700 * time.Millisecond)},
		{"for the whole time", noon.Add(-endAfter), immediately},
		{"behind a backlog", noon.Add(-time.Minute), immediately},
		{"after the clock was set back", noon.Add(time.Hour), noon.Add(endAfter)},
	} {
		var sent sentJobs
		jobs := Jobs{env: &Env{Now: func() time.Time { return noon }}, queue: &sent}
		if err := jobs.scheduleEndSince(t.Context(), "conn", tt.since); err != nil {
			t.Fatal(err)
		}
		same(t, tt.name, sent, sentJobs{{Kind: jobEnd, Group: "conn", Body: []byte(`{"c":"conn"}`), At: tt.due}})
	}
}
