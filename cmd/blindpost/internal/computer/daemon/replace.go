package daemon

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"blindpost/shared/base/backoff"
)

// This file replaces a background process that cannot reach the relay although its caller can, as when a command in
// a sandbox has started it. The open calls are repeated through the successor, and the outbox is on disk.

const (
	// longestProbePause is the time between the probes of a long outage.
	longestProbePause = time.Minute
	// slowProbe is the time from which a failed probe is too slow to repeat for each queued notification.
	slowProbe = time.Second
	// resumedCheckInTimeout bounds a check-in that is repeated through the successor, which must first connect, and may
	// then wait for a phone to announce its features.
	resumedCheckInTimeout = 15 * time.Second
)

// isRepeatedAfterHandOver reports whether a call that needs the relay can be under way during a replacement.
func (op operation) isRepeatedAfterHandOver() bool {
	return op == opAsk || op == opNotify || op == opAlarms || op == opCheck
}

// replaceBefore replaces a cut-off process before a call that would not survive that.
func (c Client) replaceBefore(ctx context.Context, call wireCall) {
	if !c.mayReplace || !call.op().changesPhones() || call.op() == opRemovePasskey {
		return
	}
	if process, err := c.Status(ctx, probeTimeout); err == nil && process.Offline == relayUnreachable {
		warnOfFailedReplacement(call, c.replaceIfCutOff(ctx, call))
	}
}

// replaceDuring watches a process that is offline while a call is open. Call finish when the call has ended.
func (c Client) replaceDuring(ctx context.Context, call wireCall, offline reachability) (finish func()) {
	if !c.mayReplace || offline == relayReached || !call.op().isRepeatedAfterHandOver() {
		return func() {}
	}
	open, ended := context.WithCancel(ctx)
	probing := open
	if isQueued(call) { // it ends before any probe could
		probing = ctx
	}
	result := make(chan error, 1)
	go func() {
		var err error
		for pause := time.Second; offline != relayReached && err == nil; pause = min(2*pause, longestProbePause) {
			if offline == relayUnreachable {
				err = c.replaceIfCutOff(probing, call)
			}
			if backoff.Sleep(open, pause) != nil {
				break
			}
			process, _ := c.Status(open, probeTimeout) // without a process the call ends too
			offline = process.Offline
		}
		result <- err
	}()
	return func() {
		ended()
		warnOfFailedReplacement(call, <-result)
	}
}

func isQueued(call wireCall) bool {
	notify, ok := call.(*notifyCall)
	return ok && notify.Queue
}

func warnOfFailedReplacement(call wireCall, err error) {
	if err != nil {
		text := fmt.Sprintf("the background process had no network, and its work was not resumed: %v", err)
		call.header().warn(Warning{Problem: notResumed, Text: text})
	}
}

// replaceIfCutOff returns an error only if the process has ended, and no successor has taken over its work.
func (c Client) replaceIfCutOff(ctx context.Context, call wireCall) error {
	p, _ := c.place()           // the call has checked it
	settings, _ := p.Settings() // without them the probe fails
	if pair, ok := call.(*pairCall); ok {
		settings = pair.Settings
	}
	if !c.probe(ctx, p, settings, isQueued(call)) {
		return nil
	}
	// The lock keeps the callers inside the sandbox from starting the successor.
	lock := reserveStart(p)
	if lock == nil {
		return nil
	}
	defer lock.Close()
	// The end of the process ends the call, which must not cancel the start of the successor.
	resuming, cancel := context.WithTimeout(context.WithoutCancel(ctx), controlTimeout)
	defer cancel()
	work := c.takeOver(resuming, settings)
	if work == nil {
		return nil
	}
	conn, err := startWithLock(resuming, p, c.environ, lock, true)
	if err != nil {
		return err
	}
	_ = conn.Close()
	lock.Close()
	return c.resumeWork(resuming, work)
}

// probe reports whether the caller itself reaches the relay. isHurried is set for a queued notification, which must
// stay fast in an outage. It skips the probe if one has recently failed slowly with the same network namespace, cgroup
// and proxy.
func (c Client) probe(ctx context.Context, p Place, settings Settings, isHurried bool) bool {
	network := networkOf(c.environ)
	namespace, _ := os.Readlink("/proc/self/ns/net") // only Linux has these two
	cgroup, _ := os.ReadFile("/proc/self/cgroup")
	surroundings := fmt.Sprintln(namespace, string(cgroup), network.proxyFor(settings.Relay))
	stamp := p.slowProbeFile()
	if failedIn, _ := os.ReadFile(stamp); isHurried && string(failedIn) == surroundings && isRecent(stamp, longestProbePause) {
		return false
	}
	began := time.Now()
	reached := network.reaches(ctx, settings, probeTimeout)
	if !reached && ctx.Err() == nil && time.Since(began) > slowProbe {
		_ = os.WriteFile(stamp, []byte(surroundings), 0o600) // it only saves time
	}
	return reached
}

func (p Place) slowProbeFile() string { return filepath.Join(p.runDir(), "slow-probe") }

// reserveStart returns the locked file for starting a process, or nil if this caller cannot start one now.
func reserveStart(p Place) *os.File {
	lock, err := p.openStartLock()
	if err != nil {
		return nil
	}
	if locked, _ := tryLock(lock); !locked || p.checkStartable() != nil {
		lock.Close()
		return nil
	}
	return lock
}

// takeOver makes a [handOverCall], and returns when the process has ended. It returns nil if the process stays.
func (c Client) takeOver(ctx context.Context, settings Settings) *handedOver {
	conn, err := c.open(ctx, &handOverCall{callHeader: within(startTimeout), Settings: settings})
	if err != nil {
		return nil
	}
	defer conn.close()
	if r, err := conn.next(); err != nil || r.Done {
		return nil
	}
	_ = conn.send(wireVerdict{Allow: networkOf(c.environ).reaches(ctx, settings, probeTimeout)}) // the reply tells
	r, _ := conn.next()
	_, _ = conn.read() // the connection ends when the state is free
	return r.HandedOver
}

// resumeWork gives the successor its work, and time to send the outbox, for the reason of [mustAwaitOutlook].
func (c Client) resumeWork(ctx context.Context, work *handedOver) (failed error) {
	c.mayReplace = false
	c.outboxDir = work.OutboxDir
	for _, checkIn := range work.CheckIns {
		checkIn.callHeader = within(resumedCheckInTimeout)
		_, err := c.do(ctx, checkIn)
		if keepsTrying := errors.Is(err, ErrUnknown) && !errors.Is(err, ErrNotTaken); !keepsTrying {
			failed = errors.Join(failed, err)
		}
	}
	for began := time.Now(); time.Since(began) < outlookWait; time.Sleep(20 * time.Millisecond) {
		if report, err := c.List(ctx); err != nil || report.Outbox == nil || report.Outbox.Waiting == 0 {
			break
		}
	}
	return failed
}
