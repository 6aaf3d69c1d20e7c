package costrun

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"blindpost/internal/test/emulator/apigwtest"
	"blindpost/internal/test/emulator/inprocess"
	sk "blindpost/shared/client/skald"
	"blindpost/shared/dialect/skald"
	"blindpost/shared/queue"
	"blindpost/shared/relay"
)

// willScene is a stack whose test can stop the connects, the sweeps, the $disconnect events and the jobs of wills.
type willScene struct {
	*scene
	isClosed, isDown, isBraked, losesDisconnects, dropsJobs atomic.Bool
	dropped                                                 atomic.Int64
	scheduleWrites                                          atomic.Int64 // to the partition "alarms", without the clock's
	// before, if set, is called before each request to AWS.
	before  atomic.Pointer[func(inprocess.Call)]
	devices int
}

func playWills(t *testing.T, script func(*willScene)) {
	w := &willScene{}
	v := variant{
		noSchedule: true, jobsQueue: true,
		adjust: func(r *relay.Options, o *skald.Options) {
			o.Unreachable = w.isBraked.Load
			r.Queue = lossyQueue{r.Queue, w}
		},
		stack: func(o *inprocess.Options) {
			call := o.OnCall
			o.OnCall = func(ctx context.Context, c inprocess.Call, do func() error) error {
				for _, op := range c.Writes() {
					if op.Key.Partition == "alarms" && op.Key.Sort != "clock" {
						w.scheduleWrites.Add(1)
					}
				}
				if before := w.before.Load(); before != nil {
					(*before)(c)
				}
				return call(ctx, c, do)
			}
		},
		routes: func(c *apigwtest.Config) {
			disconnect := c.Disconnect
			c.Disconnect = func(ctx context.Context, e []byte) ([]byte, error) {
				if w.losesDisconnects.Load() {
					return []byte(`{"statusCode":200}`), nil
				}
				return disconnect(ctx, e)
			}
		},
	}
	play(t, v, func(s *scene) {
		w.scene = s
		s.must(s.stack.Sweep())
		s.every(sweepEvery, func() {
			if !w.isDown.Load() {
				_ = s.stack.Sweep() // the tests that kill functions expect errors, and the others check the outcome
			}
		})
		script(w)
	})
}

type lossyQueue struct {
	queue.Queue
	w *willScene
}

func (q lossyQueue) Send(ctx context.Context, j queue.Job) error {
	if j.Kind == "skald.will" && q.w.dropsJobs.Load() {
		q.w.dropped.Add(1)
		return nil
	}
	return q.Queue.Send(ctx, j)
}

// device is an agent with a will, and two phones that stay connected.
type device struct {
	*household
	w    *willScene
	stop func()
	// closePhones disconnects the phones for good.
	closePhones func()

	mu     sync.Mutex
	got    [][]sk.Kind // by phone
	lastAt time.Time   // of the last will
}

func (w *willScene) newDevice(after time.Duration) *device {
	d := &device{w: w, got: make([][]sk.Kind, phones)}
	w.devices++
	peers := -1 // the first is the agent
	d.household = w.newHousehold(w.devices, func() func(context.Context, sk.Event) {
		phone := peers
		peers++
		seen := map[string]bool{}
		return func(_ context.Context, e sk.Event) {
			d.mu.Lock()
			defer d.mu.Unlock()
			if m, ok := e.(sk.Message); ok && phone >= 0 && !seen[m.Payload.ID] {
				seen[m.Payload.ID] = true
				d.got[phone] = append(d.got[phone], m.Payload.Kind)
				if m.Payload.Kind == sk.KindWill {
					d.lastAt = time.Now()
				}
			}
		}
	})
	d.end()
	dial := d.config.Dial.DialContext
	d.config.Dial.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		if w.isClosed.Load() {
			return nil, errors.New("the relay is unreachable")
		}
		return dial(ctx, network, address)
	}
	d.config.Will = &sk.Will{After: after, Body: map[string]string{"text": "Your boiler is offline"}}
	open, closePhones := context.WithCancel(w.ctx)
	d.closePhones = closePhones
	for _, phone := range d.phones {
		w.tasks.Go(func() {
			for open.Err() == nil { // a suspension may end a phone's Run
				_ = phone.Run(open)
				time.Sleep(time.Second)
			}
		})
	}
	d.start()
	time.Sleep(10 * time.Second)
	return d
}

func (d *device) start() {
	agent, err := sk.NewAgent(d.config)
	d.w.must(err)
	ctx, cancel := context.WithCancel(d.w.ctx)
	ended := make(chan struct{})
	d.w.tasks.Go(func() {
		defer close(ended)
		_ = agent.Run(ctx)
	})
	d.agent = agent
	d.stop = func() { cancel(); <-ended }
}

// want checks what each phone has got since the last call.
func (d *device) want(what string, kinds ...sk.Kind) {
	d.t.Helper()
	d.mu.Lock()
	defer d.mu.Unlock()
	for i, got := range d.got {
		if !slices.Equal(got, kinds) {
			d.t.Errorf("%s: phone %d has got %v, want %v", what, i, got, kinds)
		}
		d.got[i] = nil
	}
}

// wantShown checks whether the operator is told that the will has fired.
func (d *device) wantShown(fired bool) {
	d.t.Helper()
	g, err := d.w.admin().Show(d.w.ctx, requestFor(d.agent))
	if err != nil || g.Will == nil || g.Will.Fired != fired {
		d.t.Errorf("Show = the will %+v, %v, want one with Fired %v", g.Will, err, fired)
	}
}

// dies stops the device, expects its will within a limit, and returns how late that was.
func (d *device) dies(limit time.Duration) time.Duration {
	d.t.Helper()
	d.stop()
	due := time.Now().Add(d.config.Will.After)
	time.Sleep(time.Until(due))
	d.want("before its time")
	time.Sleep(limit)
	d.want("after its time", sk.KindWill)
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.lastAt.Sub(due)
}

func (d *device) returns() {
	d.t.Helper()
	d.start()
	time.Sleep(time.Minute)
	d.want("after its return", sk.KindWillEnd)
}
