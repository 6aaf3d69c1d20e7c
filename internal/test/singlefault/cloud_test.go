//go:build aws

package singlefault

import (
	"bytes"
	"context"
	"crypto/tls"
	"log/slog"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"blindpost/internal/aws/stackspec"
	"blindpost/internal/test/emulator/apigwtest"
	"blindpost/internal/test/emulator/inprocess"
	"blindpost/internal/test/rig"
	"blindpost/internal/test/util/faultinjector"
	"blindpost/internal/test/util/transcript"
	"blindpost/internal/wire/frameretry"
	"blindpost/shared/dialect/skald"
	"blindpost/shared/gateway/apigw"
	"blindpost/shared/lambda/wiring"
	"blindpost/shared/push"
	"blindpost/shared/relay"
	"blindpost/shared/table"
	"blindpost/shared/table/mem"
)

const (
	// private is part of every token and payload, none of which may be logged.
	private  = "private"
	edge     = "the header that CloudFront adds"
	aelosKey = private + "-key-that-signs-the-tokens-of-aelos"
	aelosARN = "arn:aws:secretsmanager:eu-central-1:000000000000:secret:aelos"
)

// cloud is the local stack of one run, behind API Gateway or the binary front.
type cloud struct {
	*testing.T
	stack  *inprocess.Stack
	api    entrance
	faults *injector
	log    transcript.Log
	plain  bool

	// ctx ends with the run, or when the scenario has taken far too long.
	ctx context.Context
	// patience is how long one fault may delay a result.
	patience time.Duration
	// mayGiveUp says that the fault outlasts the retries of a frame, whose connection is then closed.
	mayGiveUp bool
	// fcm counts the pushes of Agentknock, whose devices SNS cannot address.
	fcm             faultinjector.Provider
	webPush         *pushService
	dropDisconnects atomic.Bool
	finalChecks     []func()
}

func startCloud(t *testing.T, o inprocess.Options, i injection) *cloud {
	c := &cloud{T: t, faults: &injector{injection: i}, patience: 3 * time.Minute}
	if o.JobsQueue { // docs/development/rare-races.md: with jobs-queue, a job can take 6 minutes
		c.patience += stackspec.Visibility("sweeper")
	}
	// Building the web app would take half of a run's processor time.
	o.Env = append([]string{"BLINDPOST_APP=false", "BLINDPOST_AELOS_SECRET_ARN=" + aelosARN}, o.Env...)
	c.webPush = &pushService{ctx: t.Context(), certificate: rig.NewCertificate(t), faults: c.faults}
	o.Env = append(o.Env, "BLINDPOST_WEB_PUSH_HOSTS="+pushServiceHost)
	o.RootCAs = c.webPush.certificate.Roots
	o.Secrets = map[string]string{aelosARN: aelosKey}
	o.Log = slog.New(slog.NewTextHandler(&c.log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	o.OnStart = c.coldStart
	if o.OnInvoke == nil {
		o.OnInvoke = c.invoke
	}
	if o.OnCall == nil {
		o.OnCall = c.faults.call
	}
	var err error
	c.stack, err = inprocess.New(o)
	c.must(err)
	t.Cleanup(func() {
		c.stack.Close()
		time.Sleep(time.Minute) // lets sleeping goroutines end
		if t.Failed() {
			t.Logf("the functions logged:\n%s", c.log.Bytes())
		}
	})
	api := apigwtest.Start(t, c.routes())
	cheapenHandshakes(api.Client().Transport.(*http.Transport).TLSClientConfig)
	c.must(c.stack.Start(api.Callback(), api.Connections()))
	c.api = api
	if o.BinaryFront {
		c.api = c.startFront()
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
	t.Cleanup(cancel)
	c.ctx = ctx
	return c
}

// expectOutage adapts the checks to a fault that lasts for outageLength.
func (c *cloud) expectOutage() {
	c.patience += outageLength + longestRetryPause
	c.mayGiveUp = true
}

func (c *cloud) isBehindFront() bool {
	_, ok := c.api.(*frontNetwork)
	return ok
}

func cheapenHandshakes(config *tls.Config) {
	config.ClientSessionCache = tls.NewLRUClientSessionCache(1)
	config.CurvePreferences = []tls.CurveID{tls.X25519}
}

func (c *cloud) routes() apigwtest.Config {
	routes := c.stack.Routes()
	routes.Edge = edge
	routes.InMemory = true
	routes.IdleTimeout = 10 * time.Minute
	routes.CloseWait = 100 * time.Millisecond
	routes.Dispatch.Ordered = true // the injected fault is the only one
	if routes.Integration != nil {
		routes.Integration = c.faults.integration(routes.Integration)
	}
	return routes
}

func (c *cloud) coldStart(p *inprocess.Process, backend *wiring.Backend) {
	backend.Secret = c.faults.secrets(p, backend.Secret)
	backend.WebPushDial = c.webPush.dialer(p)
	backend.Adjust = func(o *relay.Options, _ *skald.Options) { o.Pusher.(push.ByPlatform)[push.Android] = &c.fcm }
}

func (c *cloud) invoke(i *inprocess.Invocation) ([]byte, error) {
	if i.Trigger == inprocess.DisconnectRoute && c.dropDisconnects.Load() {
		return nil, errInjected
	}
	return c.faults.invoke(i)
}

func (c *cloud) must(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

// retry repeats a call whose caller was told of the fault. A second failure has no such excuse.
func (c *cloud) retry(call func() error) {
	c.Helper()
	if call() != nil {
		time.Sleep(time.Second)
		c.must(call())
	}
}

func (c *cloud) await(what string, holds func() bool) {
	c.Helper()
	c.awaitAfter(0, what, holds)
}

// awaitAfter waits for something that takes up to usual without a fault.
func (c *cloud) awaitAfter(usual time.Duration, what string, holds func() bool) {
	c.Helper()
	for began := time.Now(); !holds(); time.Sleep(time.Second) {
		if time.Since(began) > usual+c.patience {
			c.Fatalf("waited %v in vain for %s", usual+c.patience, what)
		}
	}
}

// start runs a peer until stop is called or the run ends.
func (c *cloud) start(peer func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(c.ctx)
	var running sync.WaitGroup
	running.Go(func() { peer(ctx) })
	stop = func() {
		cancel()
		running.Wait()
	}
	c.Cleanup(stop)
	return stop
}

// items counts the items of a kind that functions/README.md names.
func (c *cloud) items(kind string) (n int) {
	c.must(c.stack.Table.(*mem.Table).Scan(c.ctx, func(item table.Item) error {
		if inprocess.KindOf(item.Key) == kind {
			n++
		}
		return nil
	}))
	return n
}

// finally adds a check that runs when SQS has delivered again whatever the fault has left in it.
func (c *cloud) finally(check func()) { c.finalChecks = append(c.finalChecks, check) }

func (c *cloud) checkAfterRetries() {
	time.Sleep(c.patience)
	for _, check := range c.finalChecks {
		check()
	}
	for _, denied := range c.stack.Denied() {
		c.Error(denied)
	}
	for _, text := range []string{private, "panicked"} {
		if c.logged(text) > 0 {
			c.Errorf("the log contains %q", text)
		}
	}
	for _, queue := range []string{c.stack.Ingress, c.stack.Jobs} {
		if queue != "" && len(c.stack.Queues.Dead(queue)) > 0 {
			c.Errorf("%s has dead letters, want none", queue)
		}
	}
	if c.mayGiveUp {
		return
	}
	// docs/development/rare-races.md: the binary front does not repeat an Aelos handshake or command.
	if got, want := c.logged(apigw.GaveUpMessage), c.logged(frameretry.ErrUnsafe.Error()); got != want {
		c.Errorf("the log contains %q %d times, want %d", apigw.GaveUpMessage, got, want)
	}
}

func (c *cloud) logged(text string) int { return bytes.Count(c.log.Bytes(), []byte(text)) }
