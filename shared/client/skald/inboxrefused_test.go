package skald

import (
	"testing"
	"testing/synctest"
	"time"

	"blindpost/shared/dialect/skald/skaldpb"
)

func refusing(code, text string) hooks {
	return hooks{refuse: func(*skaldpb.Auth) string { return code }, refusalText: text}
}

var suspended = refusing(CodeRateLimited, "the operator of the relay has suspended this namespace")

// suspendedInbox starts an inbox that the relay refuses.
func suspendedInbox(t *testing.T, b Backoff) (*fakeRelay, *Inbox, *recorder) {
	r := newPipeRelay(t)
	r.misbehave(suspended)
	rec := newRecorder(t)
	config := Config{Store: &MemoryStore{}, OnEvent: ToChannel(rec.events), Dial: r.dial, Backoff: b, Rand: &zeroJitter{}}
	in, err := NewInbox(InboxConfig{Config: config, URL: r.url})
	if err != nil {
		t.Fatal(err)
	}
	rec.start(in.Run)
	return r, in, rec
}

// wantPause checks the pause after the first attempt that fails once some time has passed.
func wantPause(t *testing.T, rec *recorder, after, want time.Duration) {
	t.Helper()
	time.Sleep(after)
	rec.rest()
	if got := next[Disconnected](t, rec); got.RetryIn != want {
		t.Errorf("the pause after %q is %v, want %v", got.Err, got.RetryIn, want)
	}
}

func TestAnInboxSlowsDownOnlyWhileTheOperatorRefusesIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, in, rec := suspendedInbox(t, Backoff{})
		wantPause(t, rec, 70*time.Minute, 3*time.Minute)
		for _, outage := range []hooks{refusing(CodeChallengeTimeout, ""), refusing(CodeRateLimited, "the relay is out of storage space")} {
			r.misbehave(outage)
			wantPause(t, rec, 0, time.Minute)
		}
		r.misbehave(suspended)
		wantPause(t, rec, 0, 3*time.Minute)

		before := len(r.dialTimes())
		wantNotConnected(t, in.Connect(t.Context()))
		if attempts := len(r.dialTimes()) - before; attempts != 1 {
			t.Errorf("Connect made %d attempts, want 1", attempts)
		}

		r.misbehave(hooks{})
		time.Sleep(3 * time.Minute)
		if in.agent.current() == nil {
			t.Fatal("the inbox is not connected three minutes after the suspension has ended")
		}
		r.misbehave(suspended)
		in.Agent().Reconnect()
		synctest.Wait()
		go func() { _, _ = in.service.Check(t.Context(), time.Hour) }()
		wantPause(t, rec, 295*time.Second, urgentRetry)
	})
}

func TestARefusedInboxKeepsTheBackoffOfItsProgram(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, _, rec := suspendedInbox(t, DefaultBackoff)
		wantPause(t, rec, 30*time.Minute, time.Minute)
	})
}

func TestAnAgentSlowsDownWhileItIsSuspended(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newPipeRelay(t)
		r.misbehave(suspended)
		rec := newRecorder(t)
		config := Config{Store: &MemoryStore{}, OnEvent: ToChannel(rec.events), Dial: r.dial, Rand: &zeroJitter{}}
		agent, err := NewAgent(AgentConfig{Config: config, URL: r.url})
		if err != nil {
			t.Fatal(err)
		}
		rec.start(agent.Run)
		wantPause(t, rec, 70*time.Minute, 3*time.Minute)
	})
}
