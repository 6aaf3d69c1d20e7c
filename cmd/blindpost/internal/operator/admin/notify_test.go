package admin

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"blindpost/shared/push"
	"blindpost/shared/relay/admin"
	"blindpost/shared/relay/core"
	"blindpost/shared/table"
)

// pushService accepts each push, except for the tokens "dead" and "failing".
type pushService struct {
	mu       sync.Mutex
	accepted int
	// before, if set, is called at the beginning of each push.
	before func()
}

func (s *pushService) Send(_ context.Context, n push.Notification) error {
	if s.before != nil {
		s.before()
	}
	switch n.Token {
	case "dead":
		return push.ErrTokenGone
	case "failing":
		return errors.New("the push service is down")
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.accepted++
	return nil
}

func (s *pushService) want(t *testing.T, accepted int) {
	t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.accepted != accepted {
		t.Errorf("the push service has accepted %d pushes, want %d", s.accepted, accepted)
	}
}

// customer stores a namespace whose phones have these tokens, and have asked for notices.
func (r *testRelay) customer(digits string, tokens ...string) string {
	r.t.Helper()
	id := skaldID(digits)
	r.group(id)
	for i, token := range tokens {
		_, err := r.node.Database().Write(r.t.Context(), r.node.Relay.Members.CreateOp(id, fmt.Sprint("phone", i), core.NewMember{
			Generation: "generation", Role: "client", State: "authorised", Token: token, Platform: int64(push.Android),
			Attrs: map[string]table.Value{"notices": table.Number(1)},
		}))
		must(r.t, err)
	}
	return id
}

func TestNotifySaysWhatBecameOfEachPhone(t *testing.T) {
	r := startRelay(t, nil)
	id := r.customer("ab", "one", "two", "failing", "dead", "")
	for range 2 {
		out := r.want(0, id+": 2 pushed, 1 pending, 2 cannot ring", append(withFlags("notify"), id[:14])...)
		if !strings.Contains(out, "2 of 5 phones cannot ring") || !strings.Contains(out, "1 of 5 phones are pending") {
			t.Errorf("notify prints %q, want a note on the phones that it has not reached", out)
		}
	}
	r.want(0, `"count": 2, "pending": 1, "no_push": 2 }`, append(withFlags("notify"), id, "--json")...)
	r.pushes.want(t, 2)
}

func TestNotifyFailsIfItCannotSend(t *testing.T) {
	r := startRelay(t, nil)
	id := r.customer("ab", "one")
	r.want(2, "must have --notice-id and --text", "notify", id, "--text=Pay")
	r.want(2, "must have --notice-id and --text", "notify", id, "--notice-id=1", "--text=")
	r.want(2, "only notify may have", "suspend", id, "--text=Pay")
	for flag, cause := range map[string]string{
		"--ttl-seconds=59": "from 60 to 604800 seconds", "--title=\xff": "UTF-8", "--data=" + strings.Repeat("x", 1024): "at most 1024 bytes",
	} {
		r.want(2, cause, append(withFlags("notify"), id, flag)...)
	}
	r.want(0, "done", "admit", "aelos/blue")
	for typed, cause := range map[string]string{
		skaldID("ff"): "unknown id", "aelos/blue": "only the phones of a Skald namespace",
		r.customer("cd"): "no approved phone", r.customer("ef", ""): "no phone can ring",
	} {
		r.want(1, cause, append(withFlags("notify"), typed)...)
	}
	r.pushes.want(t, 0)
}

func TestNotifyRefusesALoop(t *testing.T) {
	r := startRelay(t, nil)
	id := r.customer("ab", "one")
	var loops sync.WaitGroup
	outputs := make([]string, 2*20+1) // a run across midnight has two allowances
	for i := range outputs {
		loops.Go(func() {
			status, out, stderr := runAdmin(nil, "notify", id, "--text=Pay", fmt.Sprint("--notice-id=", i), "--data-dir", r.folder)
			outputs[i] = fmt.Sprint(status, " ", out, stderr)
		})
	}
	loops.Wait()
	all := strings.Join(outputs, "")
	refused := strings.Count(all, "1 "+id+": 0 pushed, 0 pending, 0 cannot ring, 1 over the daily limit\n")
	if refused == 0 || refused > len(outputs)-20 || strings.Count(all, "at most 20 notices a day") != refused {
		t.Errorf("the commands printed\n%swant a refusal with status 1 for those beyond 20", all)
	}
	r.pushes.want(t, len(outputs)-refused)
}

func TestNotifyAListOfIDs(t *testing.T) {
	r := startRelay(t, nil)
	var inFlight sync.WaitGroup // no push ends before all have begun
	inFlight.Add(admin.NoticesAtOnce)
	r.pushes.before = func() {
		inFlight.Done()
		inFlight.Wait()
	}
	var list, want string
	for i := range admin.NoticesAtOnce {
		id := r.customer(fmt.Sprint("a", i), fmt.Sprint("token", i))
		list += id + " pro\n"
		want += id + ": 1 pushed, 0 pending, 0 cannot ring\n"
	}
	mute := r.customer("bb", "")
	list += mute + "\n"
	want += mute + ": 0 pushed, 0 pending, 1 cannot ring\n"
	if stderr := r.batch(0, list, want, withFlags("notify")...); !strings.Contains(stderr, "1 of 9 phones cannot ring") {
		t.Errorf("notify - says %q, want how many phones cannot ring", stderr)
	}
	r.batch(1, list+"ana\n", want+fmt.Sprintf("line 10: %v\n", errNoWholeID), withFlags("notify")...)
	r.batch(1, mute, `{"line":1,"id":"`+mute+`","count":0,"pending":0,"no_push":1}`+"\n", append(withFlags("notify"), "--json")...)
	r.pushes.want(t, admin.NoticesAtOnce)
}
