package aelos

import (
	"context"
	"crypto/rand"
	"log/slog"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"blindpost/internal/test/util/faulty"
	"blindpost/internal/test/util/transcript"
	"blindpost/shared/gateway"
	"blindpost/shared/push"
	"blindpost/shared/queue"
	"blindpost/shared/queue/local"
	"blindpost/shared/relay"
	"blindpost/shared/table/mem"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	secretA = "0123456789abcdef0123456789abcdef"
	secretB = "another secret of thirty-two byte"
	secretX = "one that the relay has not heard of"
)

// world is the test fixture: the dialect on the real core, in a synctest bubble, behind a mock
// front. It may have several processes that share only the table.
type world struct {
	t     *testing.T
	table *faulty.Table
	crash faulty.Crash
	jobs  *local.Queue
	front *front
	nodes []*node
	log   *transcript.Log
	count *counts

	mu  sync.Mutex
	ids int
}

// node is one process.
type node struct {
	core *relay.Relay
	d    *Dialect
}

type worldOptions struct {
	nodes  int
	ttl    time.Duration // lifetime of connection records; positive to run as the Lambda functions do
	limits func(*Limits)
	path   string
	ctl    Controller
	idle   bool // jobs are lost
	pongs  bool // whether the front sees WebSocket pongs
	perIP  int  // limit on concurrent token checks for one address
}

// runScenario runs a test against a new world, which has one process unless change says otherwise.
// It then checks the log for secrets.
func runScenario(t *testing.T, test func(w *world), change ...func(*worldOptions)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		o := worldOptions{nodes: 1}
		for _, f := range change {
			f(&o)
		}
		w := &world{t: t, front: &front{conns: map[gateway.Conn]*peerLink{}, pongs: o.pongs}, log: &transcript.Log{}, count: &counts{n: map[string]int{}}}
		w.table = &faulty.Table{Table: mem.New(time.Now), Around: w.crash.Around}
		w.jobs = local.New(local.Options{Handler: func(ctx context.Context, j queue.Job) error {
			if o.idle {
				return nil
			}
			return w.nodes[w.next()%len(w.nodes)].core.Job(ctx, j)
		}})
		log := slog.New(slog.NewJSONHandler(w.log, &slog.HandlerOptions{Level: slog.LevelDebug}))
		for range o.nodes {
			core := relay.New(relay.Options{
				Table: w.table, Queue: w.jobs, Front: w.front, Pusher: push.ByPlatform(nil), Log: log,
				Now: time.Now, Random: rand.Reader, NewID: func() string { return "id" + strconv.Itoa(w.next()) },
				ConnRecordTTL: o.ttl, Distributed: o.ttl > 0, Observer: w.count, ComputePerIP: o.perIP,
			})
			limits := DefaultLimits()
			if o.limits != nil {
				o.limits(&limits)
			}
			d := New(core, Options{
				Limits: limits, Path: o.path, Controller: o.ctl,
				Secrets: func(context.Context) ([]string, error) { return []string{secretA, secretB}, nil },
			})
			core.Use(d)
			w.nodes = append(w.nodes, &node{core, d})
		}
		test(w)
		synctest.Wait()
		if err := w.jobs.Close(context.Background()); err != nil {
			t.Error(err)
		}
		for _, secret := range []string{secretA, secretB, "eyJ", "ciphertext"} {
			if strings.Contains(w.log.String(), secret) {
				t.Errorf("the log holds %q:\n%s", secret, w.log)
			}
		}
	})
}

// functions configures a world like the Lambda deployment: several processes, and a front that may
// fail to report a disconnect.
func functions(o *worldOptions) {
	o.nodes = 3
	o.ttl = 2*time.Hour + 10*time.Minute
}

func (w *world) next() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.ids++
	return w.ids
}

func (w *world) roster(org, boat string) *roster {
	w.t.Helper()
	r, err := w.nodes[0].d.rosters.load(context.Background(), groupOf(org, boat))
	if err != nil {
		w.t.Fatal(err)
	}
	return r
}
