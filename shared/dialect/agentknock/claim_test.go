package agentknock

import (
	"net/http"
	"testing"
	"time"

	peer "blindpost/shared/client/agentknock"
	"blindpost/shared/table"
)

// claimed makes a device as a stranger can: claimed, with an address, and never connected.
func claimed(t *testing.T) (s *stage, token string) {
	s, token = newStage(t, false), peer.NewToken()
	for _, c := range []struct{ path, body string }{
		{"claim", `{"device_token":"` + token + `"}`}, {"address", `{"address_id":"` + stageAddress + `"}`},
	} {
		if status, got, _ := s.ask("POST", stageDevice+"/"+c.path, token, jsonType, c.body); status != http.StatusOK {
			t.Fatal(status, got)
		}
	}
	return s, token
}

func (s *stage) sweepAfter(d time.Duration) {
	s.t.Helper()
	s.now = s.now.Add(d)
	if err := s.relay.Sweep(s.t.Context()); err != nil {
		s.t.Fatal(err)
	}
	s.settle()
}

func (s *stage) exists() bool {
	s.t.Helper()
	m, err := s.relay.GetMember(s.t.Context(), groupOf(stageDevice), deviceMember)
	if err != nil {
		s.t.Fatal(err)
	}
	return m != nil
}

// A claim that is never used ends after some days, and leaves nothing.
func TestUnusedClaimEnds(t *testing.T) {
	s, token := claimed(t)
	for day := range 6 {
		s.sweepAfter(24 * time.Hour)
		if !s.exists() {
			t.Fatalf("it is gone after %d days", day+1)
		}
	}
	s.sweepAfter(24 * time.Hour)
	if s.exists() {
		t.Fatal("it is there after 7 days")
	}
	s.sweepAfter(24 * time.Hour)
	if left := s.left(); len(left) > 0 {
		t.Errorf("this stays: %v", left)
	}
	// The id and the address are free.
	if status, got, _ := s.ask("POST", stageDevice+"/claim", "", jsonType, `{"device_token":"`+peer.NewToken()+`"}`); status != http.StatusOK {
		t.Errorf("another claim: %d %v", status, got)
	}
	if status, _, _ := s.ask("POST", stageDevice+"/subscription/status", token, jsonType, `{}`); status != http.StatusUnauthorized {
		t.Errorf("the old token: %d", status)
	}
}

// A device that has connected once stays, however long ago that was.
func TestUsedClaimStays(t *testing.T) {
	s, token := claimed(t)
	c := s.dial("/v1/device/"+stageDevice, token)
	s.settle()
	s.hangUp(c)
	for range 100 {
		s.sweepAfter(24 * time.Hour)
	}
	if !s.exists() {
		t.Error("it is gone")
	}
}

func TestUnusedClaimForEver(t *testing.T) {
	s, _ := claimed(t)
	lim := DefaultLimits()
	lim.ClaimTTL = 0
	s.knock.SetLimits(lim)
	for range 30 {
		s.sweepAfter(24 * time.Hour)
	}
	if !s.exists() {
		t.Error("it is gone")
	}
}

// A device connects for the first time while the sweeper is about to delete it: it is let in
// and stays, or is told that it is gone.
func TestUnusedClaimThatIsUsedAtLast(t *testing.T) {
	came := map[int]int{} // how often it was answered what
	for reads := 1; ; reads++ {
		s, token := claimed(t)
		s.now = s.now.Add(6 * 24 * time.Hour)
		s.sweepAfter(0)
		n, status := 0, 0
		s.beforeGet = func(table.Key) {
			if n++; n == reads {
				s.beforeGet = nil
				// At another process, which shares no lock with this one.
				sweeping, knock := s.relay, s.knock
				s.start()
				status = s.knockFrom("198.51.100.9", "/v1/device/"+stageDevice, token)
				s.relay, s.knock = sweeping, knock
			}
		}
		s.sweepAfter(24 * time.Hour)
		if s.beforeGet != nil {
			break // the sweep does not read that often
		}
		came[status]++
		if s.exists() != (status == http.StatusOK) {
			t.Errorf("before read %d it is answered %d, and exists: %v", reads, status, s.exists())
		}
		if !s.exists() {
			continue
		}
		if _, err := s.knock.store.loadUsage(t.Context(), deviceKeys{stageDevice, "id1"}); err != nil {
			t.Errorf("before read %d: %v", reads, err)
		}
	}
	if came[http.StatusOK] < 2 || came[http.StatusNotFound] == 0 {
		t.Errorf("it came too early or too late: %v", came)
	}
}

// The time for which the relay was away does not count for a claim that nobody has used.
func TestUnusedClaimOutlivesTheRelaysAbsence(t *testing.T) {
	s, _ := claimed(t)
	beat := func() {
		t.Helper()
		if err := s.relay.Beat(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	days := func(n int) {
		t.Helper()
		for range n * 144 {
			s.now = s.now.Add(10 * time.Minute)
			beat()
		}
		s.sweepAfter(0)
	}
	beat()
	days(2)
	s.now = s.now.Add(30 * 24 * time.Hour) // away
	days(4)
	if !s.exists() {
		t.Fatal("it is gone after 6 days in which it could have been used")
	}
	days(2)
	if s.exists() {
		t.Fatal("it is there after 8 days in which it could have been used")
	}
}
