package daemon

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
	"blindpost/cmd/blindpost/internal/computer/daemon/statefile"
	"blindpost/internal/util/textfile"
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

// replaceBefore replaces a cut-off process before a call that would not survive that.
func (c Client) replaceBefore(ctx context.Context, call ipc.Call) {
	if !c.mayReplace || !call.Operation().ChangesPhones() || call.Operation() == ipc.OpRemovePasskey {
		return
	}
	if process, err := c.Status(ctx, ipc.ProbeTimeout); err == nil && process.Offline == ipc.RelayUnreachable {
		warnOfFailedReplacement(call, c.replaceIfCutOff(ctx, call))
	}
}

// replaceDuring watches a process that is offline while a call is open. Call finish when the call has ended.
func (c Client) replaceDuring(ctx context.Context, call ipc.Call, offline ipc.Reachability) (finish func()) {
	if !c.mayReplace || offline == ipc.RelayReached || !call.Operation().IsRepeatedAfterHandOver() {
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
		for probes := 1; offline != ipc.RelayReached && err == nil; probes++ {
			if offline == ipc.RelayUnreachable {
				err = c.replaceIfCutOff(probing, call)
			}
			if backoff.Sleep(open, backoff.After(probes, time.Second, longestProbePause)) != nil {
				break
			}
			process, _ := c.Status(open, ipc.ProbeTimeout) // without a process the call ends too
			offline = process.Offline
		}
		result <- err
	}()
	return func() {
		ended()
		warnOfFailedReplacement(call, <-result)
	}
}

func isQueued(call ipc.Call) bool {
	notify, ok := call.(*ipc.NotifyCall)
	return ok && notify.Queue != nil && *notify.Queue
}

func warnOfFailedReplacement(call ipc.Call, err error) {
	if err != nil {
		text := fmt.Sprintf("the background process had no network, and its work was not resumed: %v", err)
		call.Header().Warn(ipc.Warning{Problem: notResumed, Text: text})
	}
}

// replaceIfCutOff returns an error only if the process has ended, and no successor has taken over its work.
func (c Client) replaceIfCutOff(ctx context.Context, call ipc.Call) error {
	p, _ := c.place()           // the call has checked it
	settings, _ := p.Settings() // without them the probe fails
	if pair, ok := call.(*ipc.PairCall); ok {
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
func (c Client) probe(ctx context.Context, p statefile.Place, settings statefile.Settings, isHurried bool) bool {
	network := ipc.NetworkOf(c.environ)
	namespace, _ := os.Readlink("/proc/self/ns/net") // only Linux has these two
	cgroup, _ := os.ReadFile("/proc/self/cgroup")
	surroundings := fmt.Sprintln(namespace, string(cgroup), network.ProxyFor(settings.Relay))
	stamp := p.SlowProbeFile()
	if failedIn, _ := textfile.ReadBytes(stamp, textfile.MaxNote); isHurried && string(failedIn) == surroundings && statefile.IsRecent(stamp, longestProbePause) {
		return false
	}
	began := time.Now()
	reached := network.Reaches(ctx, settings, ipc.ProbeTimeout)
	if !reached && ctx.Err() == nil && time.Since(began) > slowProbe {
		_ = os.WriteFile(stamp, []byte(surroundings), 0o600) // it only saves time
	}
	return reached
}

// reserveStart returns the locked file for starting a process, or nil if this caller cannot start one now.
func reserveStart(p statefile.Place) *os.File {
	lock, err := p.OpenStartLock()
	if err != nil {
		return nil
	}
	if locked, _ := statefile.TryLock(lock); !locked || p.CheckStartable() != nil {
		lock.Close()
		return nil
	}
	return lock
}

// takeOver makes a [ipc.HandOverCall], and returns when the process has ended. It returns nil if the process stays.
func (c Client) takeOver(ctx context.Context, settings statefile.Settings) *ipc.HandedOver {
	conn, err := c.open(ctx, &ipc.HandOverCall{CallHeader: ipc.Within(startTimeout), Settings: settings})
	if err != nil {
		return nil
	}
	defer conn.close()
	if r, err := conn.next(); err != nil || r.Done {
		return nil
	}
	_ = conn.send(ipc.Verdict{Allow: ipc.NetworkOf(c.environ).Reaches(ctx, settings, ipc.ProbeTimeout)}) // the reply tells
	r, _ := conn.next()
	_, _ = conn.read() // the connection ends when the state is free
	return r.HandedOver
}

// resumeWork gives the successor its work, and time to send the outbox, because a service manager may end it
// together with this command.
func (c Client) resumeWork(ctx context.Context, work *ipc.HandedOver) (failed error) {
	c.mayReplace = false
	c.outboxDir = work.OutboxDir
	for _, checkIn := range work.CheckIns {
		checkIn.CallHeader = ipc.Within(resumedCheckInTimeout)
		if _, err := c.do(ctx, checkIn); !IsUnderWay(err) {
			failed = errors.Join(failed, err)
		}
	}
	_ = c.awaitOutbox(ctx) // the successor has started, and goes on by itself
	return failed
}
