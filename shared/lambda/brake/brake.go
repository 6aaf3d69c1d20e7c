// Package brake is the spending brake of a stack. The sweeper prices the requests that CloudWatch has counted since
// midnight UTC. Above the daily allowance it throttles the stack's APIs to nothing until the next midnight, sends a mail,
// and tells the phones.
// The web app's API is closed alone once it has used half of the allowance, so that requests for static files cannot stop the relay.
// The relay's own calls of @connections stay possible, unless requests go on after the routes were closed.
// Another mail warns when most of the allowance is spent.
//
// The decision is stored before the APIs are changed, and each run brings them in line with it. So a run may die
// anywhere, and a deployment that resets a throttle does so for a minute.
package brake

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"blindpost/internal/aws/flood"
	"blindpost/shared/table"
)

// Service is what the brake needs of AWS besides the table.
type Service interface {
	// Count returns the requests between two times.
	Count(ctx context.Context, from, to time.Time) (flood.Traffic, error)
	// CountWebSocket is Count for the WebSocket API alone.
	CountWebSocket(ctx context.Context, from, to time.Time) (flood.Traffic, error)
	// Close throttles the clients of all APIs to nothing, and CloseApp those of the web app. With callsToo, Close also
	// zeroes the default throttle of the WebSocket stage. Open gives all their usual throttles. Each can be repeated.
	Close(ctx context.Context, callsToo bool) error
	CloseApp(ctx context.Context) error
	Open(ctx context.Context) error
	// Read reads the throttles of all APIs, and changes nothing. If AWS denies that, the error wraps a deniedError.
	Read(ctx context.Context) error
	// Mail writes to the owner, if the stack has an address. It appends the commands that manage the brake.
	Mail(ctx context.Context, subject, text string) error
}

// Brake is the brake of one stack.
type Brake struct {
	On        bool
	Allowance float64 // US dollars a day
	Throttle  flood.Throttle
	Service   Service
	Table     table.Table
	Log       *slog.Logger
	Now       func() time.Time
	// Tell pushes to the owner's phones that the relay is closed. Only Run calls it. Calls with the same since sound once.
	Tell func(ctx context.Context, since, until time.Time) error

	// idle is set once a brake that is off has found nothing to release. Turning it on starts a new process.
	idle atomic.Bool
	// closed says that the last run has left all APIs closed.
	closed atomic.Bool
}

const day = 24 * time.Hour

// Run counts requests if that is due, and opens or closes the APIs. The sweeper calls it every
// minute, even with the brake off, because it may have been turned off while engaged.
func (b *Brake) Run(ctx context.Context) error {
	if b.idle.Load() {
		return nil
	}
	it, err := b.load(ctx)
	if err != nil {
		return err
	}
	if !b.On && it.until.IsZero() && it.failure == "" && it.access.isZero() {
		b.idle.Store(true)
		return nil
	}
	err = b.advance(ctx, &it)
	b.closed.Store(it.closed() == allAPIs)
	if errors.Is(err, table.ErrCondition) {
		return nil // the owner has released the brake meanwhile; the next run starts from there
	}
	err = errors.Join(err, b.noteFailure(ctx, &it, err))
	b.checkAccess(ctx, &it)
	return err
}

// Closed reports whether the last run of this process has left all APIs closed.
func (b *Brake) Closed() bool { return b.closed.Load() }

func (b *Brake) advance(ctx context.Context, it *item) error {
	now := b.Now()
	if !it.until.IsZero() && !b.holds(*it, now) {
		if err := b.lift(ctx, it); err != nil {
			return err
		}
	}
	if b.On && it.closed() != allAPIs && b.countIsDue(*it, now) {
		if err := b.count(ctx, it, now); err != nil {
			return err
		}
	}
	var leakErr, closeErr error
	switch it.closed() {
	case noAPI:
		return b.warn(ctx, it, now)
	case appAPI:
		closeErr = b.Service.CloseApp(ctx)
	case allAPIs:
		leakErr = b.checkForLeak(ctx, it, now)
		closeErr = b.Service.Close(ctx, it.leak.found)
	}
	return errors.Join(leakErr, closeErr, b.mail(ctx, it, closeErr), b.tell(ctx, it, closeErr == nil), b.warn(ctx, it, now))
}

// dueScope returns which APIs must be closed, given the total spending and the web app's part of it.
func dueScope(spent, appSpent, allowance float64) scope {
	switch {
	case spent > allowance:
		return allAPIs
	case appSpent > flood.AppShare*allowance:
		return appAPI
	}
	return noAPI
}

// holds reports whether the closed APIs must stay closed. Raising the allowance above the spending
// opens them early.
func (b *Brake) holds(it item, now time.Time) bool {
	return b.On && now.Before(it.until) && dueScope(it.spent, it.appSpent, b.Allowance) >= it.closed()
}

func (b *Brake) countIsDue(it item, now time.Time) bool {
	pause := b.Throttle.Pause(b.Allowance - it.spent)
	if it.closed() == noAPI {
		pause = min(pause, flood.AppPause(flood.AppShare*b.Allowance-it.appSpent))
	}
	waited := now.Sub(it.countedAt)
	return waited < 0 || waited >= pause
}

// count prices the day's requests, and engages the brake if they exceed the allowance.
func (b *Brake) count(ctx context.Context, it *item, now time.Time) error {
	midnight := now.Truncate(day)
	from := midnight
	if it.releasedAt.After(from) {
		from = nextMinute(it.releasedAt)
	}
	var traffic flood.Traffic
	if now.Sub(from) >= time.Minute {
		var err error
		if traffic, err = b.Service.Count(ctx, from, now); err != nil {
			return err
		}
	}
	it.countedAt = now
	it.appSpent = flood.Traffic{AppRequests: traffic.AppRequests}.USD()
	// CloudWatch may also count the requests that a throttle refuses. Those for a closed app would then close the relay.
	it.spent = flood.Traffic{Connects: traffic.Connects, Messages: traffic.Messages}.USD() + min(it.appSpent, flood.AppMost(b.Allowance))
	if due := dueScope(it.spent, it.appSpent, b.Allowance); due > it.closed() {
		it.until = midnight.Add(day)
		it.appOnly = due == appAPI
		it.mailDue = true
		it.pushDue = due == allAPIs
		b.Log.WarnContext(ctx, "the spending brake engages", "until", it.until.UTC(), "app_only", it.appOnly,
			"connects", traffic.Connects, "messages", traffic.Messages, "app_requests", traffic.AppRequests)
	}
	return b.save(ctx, it)
}

// nextMinute is where a count begins that must leave out the requests before t, because CloudWatch counts by the minute.
func nextMinute(t time.Time) time.Time { return t.Truncate(time.Minute).Add(time.Minute) }

func (b *Brake) lift(ctx context.Context, it *item) error {
	if err := b.Service.Open(ctx); err != nil {
		return err
	}
	b.Log.InfoContext(ctx, "the spending brake is released")
	it.until = time.Time{}
	it.appOnly = false
	it.mailDue = false
	it.pushDue = false
	it.leak = leak{}
	return b.save(ctx, it)
}

const mailText = `Requests to your Blindpost relay may have cost %.2f USD today, and its daily allowance is %.2f USD. Either this is a flood, or the relay has outgrown its allowance.

%s
`

func (b *Brake) mail(ctx context.Context, it *item, closeErr error) error {
	if !it.mailDue {
		return nil
	}
	until := it.until.UTC().Format(timeLayout)
	subject := "Blindpost: the daily allowance is spent"
	outcome := fmt.Sprintf("The relay and its web app refuse everybody, you included, until %s. Pairings and stored messages are kept.", until)
	if it.appOnly {
		subject = "Blindpost: the web app has spent half of the daily allowance"
		outcome = fmt.Sprintf("The web app's address refuses everybody until %s, so no new phone can pair. The relay and paired phones keep working.", until)
	}
	if closeErr != nil {
		outcome = fmt.Sprintf("The flood may continue, because the brake could not close the APIs. It tries again every minute.\nThe error was: %v", closeErr)
	}
	if err := b.Service.Mail(ctx, subject, fmt.Sprintf(mailText, it.spent, b.Allowance, outcome)+b.offendersText(ctx)); err != nil {
		return err
	}
	it.mailDue = false
	return b.save(ctx, it)
}

// tell has the phones told once that the relay is closed. Nothing is counted meanwhile, so a repeat has the same countedAt.
func (b *Brake) tell(ctx context.Context, it *item, isClosed bool) error {
	if !it.pushDue || !isClosed { // after a failure to close the relay, the next run tries again
		return nil
	}
	if err := b.Tell(ctx, it.countedAt.Truncate(time.Second), it.until); err != nil {
		return fmt.Errorf("failed to tell the phones: %w", err)
	}
	it.pushDue = false
	return b.save(ctx, it)
}

// noteFailure stores the outcome of a run for `aws status` and the doctor, because nobody reads the sweeper's log.
func (b *Brake) noteFailure(ctx context.Context, it *item, err error) error {
	failure := ""
	if err != nil {
		failure = err.Error()
	}
	if failure == it.failure {
		return nil
	}
	it.failure = failure
	// The run may have failed by using up its time.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*time.Second)
	defer cancel()
	return b.save(ctx, it)
}

// State reads the state, and changes nothing.
func (b *Brake) State(ctx context.Context) (State, error) {
	it, err := b.load(ctx)
	if err != nil {
		return State{}, err
	}
	closed := it.closed()
	if !it.until.After(it.releasedAt) {
		closed = noAPI
	}
	denial := ""
	if b.On && closed != allAPIs && it.access.denials >= lastingDenials {
		denial = it.access.denial
	}
	return State{
		On:        b.On,
		Engaged:   closed == allAPIs,
		AppClosed: closed == appAPI,
		AppSpent:  it.appSpent,
		Until:     it.until,
		Spent:     it.spent,
		Allowance: b.Allowance,
		CountedAt: it.countedAt,
		Failure:   it.failure,
		Denial:    denial,
		leaked:    closed == allAPIs && it.leak.found,
		ending:    closed != noAPI && !b.holds(it, b.Now()),
	}, nil
}

// Release opens the APIs, whatever the state says, and starts the day's count anew.
func (b *Brake) Release(ctx context.Context) error {
	err := table.ErrCondition
	for attempt := 0; attempt < 3 && errors.Is(err, table.ErrCondition); attempt++ {
		err = b.recordRelease(ctx)
	}
	if err != nil {
		return err
	}
	return b.Service.Open(ctx)
}

func (b *Brake) recordRelease(ctx context.Context) error {
	it, err := b.load(ctx)
	if err != nil {
		return err
	}
	now := b.Now()
	// With until set, the sweeper opens the APIs once more. A run that is under way may still close them.
	return b.save(ctx, &item{version: it.version, releasedAt: now, countedAt: now, until: now, warnedAt: it.warnedAt})
}
