package wake

import (
	"context"
	"crypto/rand"
	"slices"
	"testing"
	"time"

	"blindpost/shared/queue"
	"blindpost/shared/relay/core"
	"blindpost/shared/table/mem"
)

var noon = time.UnixMilli(1_800_000_000_000)

type recordingQueue struct {
	queue.Queue
	sent []queue.Job
}

func (q *recordingQueue) Send(_ context.Context, j queue.Job) error {
	q.sent = append(q.sent, j)
	return nil
}

func newWaker() (*Waker, *recordingQueue) {
	env := &core.Env{Now: func() time.Time { return noon }, NewID: rand.Text, Entropy: rand.Reader, Locks: 1}
	q := &recordingQueue{}
	env.Table = mem.New(env.Now)
	env.SetLimits(core.Limits{Silence: time.Second})
	return New(core.New(env, core.Options{Queue: q}), Options{}), q
}

// A connection gets one liveness job, however many frames are posted. Periods without a pong (silences) whose
// starts are less than a second apart count as the same one, and so cause one push.
func TestOneWatchAndOnePushForASilence(t *testing.T) {
	w, q := newWaker()
	for seq := range int64(2) {
		w.WatchAnswer(t.Context(), &core.Member{Conn: "c", Token: "t"}, seq+1)
	}
	if len(q.sent) != 1 {
		t.Errorf("%d jobs watch one connection, want 1", len(q.sent))
	}
	isNew := func(d time.Duration) bool {
		return w.liveness.(*pongLiveness).recordSilence("c", silence{since: noon.Add(d)})
	}
	if got := []bool{isNew(0), isNew(time.Second - 1), isNew(time.Second)}; !slices.Equal(got, []bool{true, false, true}) {
		t.Errorf("recordSilence = %v, want [true false true]", got)
	}
}

func TestPendingFlagIsSetAndCleared(t *testing.T) {
	w, _ := newWaker()
	ctx := t.Context()
	w.env.Table.Write(ctx, w.members.CreateOp("g", "k", core.NewMember{}))
	m, _ := w.members.Get(ctx, "g", "k")
	for _, pending := range []bool{true, false} {
		w.env.Table.Write(ctx, wakeOp(m, noon, pending))
		m, _ = w.members.Get(ctx, "g", "k")
		if wakePending(m) != pending || !wakeAt(m).Equal(noon) {
			t.Errorf("pending %v at %v, want %v", wakePending(m), wakeAt(m), pending)
		}
	}
}
