package inbox_test

import (
	"encoding/json"
	"slices"
	"testing"
	"time"

	"blindpost/internal/app/inbox"
	"blindpost/internal/app/inbox/inboxtest"
)

func TestTheListNamesTheFeaturesThatAPhoneLacks(t *testing.T) {
	current := append([]string{"alarms", "alarms.repeat", "unordered"}, inboxtest.GuardFeatures...)
	for _, missing := range [][]string{nil, {"alarms", "verify"}} {
		now := time.Now()
		m := inbox.NewMachine(inbox.Config{}, now)
		m.SetPhones([]inbox.Key{{1}})
		m.Connected(now, inbox.Link{})
		hello := inboxtest.ConnectedWith(slices.DeleteFunc(slices.Clone(current), func(f string) bool { return slices.Contains(missing, f) }))
		m.Receive(now, inbox.Payload{From: inbox.Key{1}, Kind: hello.Kind, Time: now, Live: true, Body: must(json.Marshal(hello.Body))})
		var state struct{ Lacks []string }
		if err := json.Unmarshal(must(json.Marshal(m.Step(now).Send[0].Body)), &state); err != nil {
			t.Fatal(err)
		}
		if !slices.Equal(state.Lacks, missing) {
			t.Errorf("the phone is told that it lacks %q, want %q", state.Lacks, missing)
		}
	}
}
