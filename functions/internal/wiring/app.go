package wiring

import (
	"context"
	"log/slog"
	"net/http"
	"sync"
	"sync/atomic"

	"blindpost/functions/internal/brake"
	"blindpost/functions/internal/emf"
	"blindpost/functions/internal/sweepwatch"
	"blindpost/shared/gateway"
	"blindpost/shared/gateway/apigw"
	"blindpost/shared/queue/sqs"
	"blindpost/shared/relay"
	"blindpost/shared/settings"
	"blindpost/shared/settings/secret"
	"blindpost/shared/table"
)

// App is the relay of one process of a function.
type App struct {
	values  settings.Values
	backend Backend
	queue   *sqs.Queue
	// core makes the relay, with its storage, at the first use: functions/disconnect
	// may never need it.
	core    func(context.Context) (*core, error)
	ingress *sqs.Consumer
	jobs    *sqs.Consumer
	webApp  func() http.Handler
	brake   func(context.Context) (*brake.Brake, error)
	// braked says that the brake keeps everybody from connecting.
	braked   atomic.Bool
	current  invocation
	sweeps   sweepwatch.Watch
	counters emf.Counters
}

// core is the relay with its adapter.
type core struct {
	relay   *relay.Relay
	table   table.Table
	adapter *apigw.Adapter
	// http serves requests other than WebSocket upgrades.
	http http.Handler
	// run runs the jobs of both queues.
	run func(context.Context, sqs.Message) error
}

// New makes an App. It connects to nothing.
func New(v settings.Values, backend Backend) *App {
	a := &App{values: v}
	backend.Log = slog.New(requestHandler{backend.Log.Handler(), &a.current})
	a.backend = backend
	a.queue = sqs.New(backend.SQS, sqs.Options{
		Standard: settings.JobsQueueURL.Of(v), FIFO: settings.IngressQueueURL.Of(v),
		GroupID: apigw.GroupID, Now: backend.Now, NewID: backend.NewID,
	})
	a.ingress = sqs.NewConsumer(backend.SQS, sqs.ConsumerOptions{
		QueueURL: settings.IngressQueueURL.Of(v), MaxAttempts: int(settings.IngressAttempts.Of(v)), Random: backend.Jitter, Log: backend.Log,
		GiveUp: a.giveUpFrame,
	})
	a.jobs = sqs.NewConsumer(backend.SQS, sqs.ConsumerOptions{QueueURL: settings.JobsQueueURL.Of(v), Random: backend.Jitter, Log: backend.Log})
	a.webApp = sync.OnceValue(func() http.Handler { return newWebApp(v) })
	a.brake = memoize(a.newBrake)
	a.core = memoize(func(ctx context.Context) (*core, error) {
		t, err := backend.Table(ctx)
		if err != nil {
			return nil, err
		}
		return a.newCore(t)
	})
	return a
}

// Relay is the core with its dialects, for an operator.
func (a *App) Relay(ctx context.Context) (*relay.Relay, error) {
	c, err := a.core(ctx)
	if err != nil {
		return nil, err
	}
	return c.relay, nil
}

// sweepAtOnce is how many groups a sweep looks at at a time. A look takes some 66 ms, in
// which it waits, and writes two items of the partition of what is due: 16 make 480
// writes a second there, of 1,000 that a partition of DynamoDB takes.
const sweepAtOnce = 16

func (a *App) newCore(t table.Table) (*core, error) {
	pusher, err := a.pusher()
	if err != nil {
		return nil, err
	}
	front := apigw.NewFront(apigw.FrontOptions{
		NewClient: a.backend.Connections, Allowed: apigw.AllowEndpoints(settings.APICallbackURL.Of(a.values)),
		Fronts: settings.Fronts.Of(a.values), NewRemote: a.frontClients(), Random: a.backend.Jitter,
	})
	options := relay.Options{
		Table: t, Queue: a.queue, Front: front, Pusher: pusher, WebPush: a.webPush(t), Log: a.backend.Log,
		Now: a.backend.Now, Random: a.backend.Random, NewID: a.backend.NewID,
		Limits: relay.LimitsFrom(a.values), ConnRecordTTL: settings.ConnRecordTTL.Of(a.values), Distributed: true,
		SweepAtOnce: sweepAtOnce, Trail: settings.Trail.Of(a.values), Observer: a.observer(),
	}
	skaldOptions := a.skaldOptions()
	if a.backend.Adjust != nil {
		a.backend.Adjust(&options, &skaldOptions)
	}
	r := relay.New(options)
	knock, err := a.useDialects(r, skaldOptions)
	if err != nil {
		return nil, err
	}
	c := &core{relay: r, table: t, adapter: apigw.New(a.adapterOptions(r, options)), http: knock}
	c.run = a.queue.Run(c.adapter.Job(r.Job))
	return c, nil
}

func (a *App) adapterOptions(r *relay.Relay, ofRelay relay.Options) apigw.Options {
	o := apigw.Options{
		Handler: r, Front: ofRelay.Front, Queue: ofRelay.Queue, Log: a.backend.Log, Now: a.backend.Now,
		Fronts: settings.Fronts.Of(a.values), Callback: settings.APICallbackURL.Of(a.values),
		DefaultPath: settings.DefaultPath.Of(a.values), PathParameter: settings.PathParameter.Of(a.values),
		MaxFrame: a.maxFrame(), QueueDeduplicates: settings.IngressQueueURL.Of(a.values) != "",
		FirstWanted: func(ctx context.Context, id gateway.Conn) (bool, error) {
			c, err := r.LoadConn(ctx, id)
			return c != nil && !c.Joined(), err
		},
	}
	if arn := settings.OriginSecretARN.Of(a.values); arn != "" {
		origin := secret.New(secret.Options{
			Read: func(ctx context.Context) (string, error) { return a.backend.Secret(ctx, arn) },
			Now:  a.backend.Now, Log: a.backend.Log,
		})
		o.OriginHeader, o.Origin = settings.OriginSecretHeader.Of(a.values), origin.Check
	}
	return o
}
