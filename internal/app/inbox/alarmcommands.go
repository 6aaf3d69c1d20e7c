package inbox

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"blindpost/shared/base/backoff"
)

// An alarm is a dead man's switch at the relay: it rings the phones unless this computer renews it in time with a
// check-in. This file runs the commands that list, set and cancel alarms one at a time, retries them, and caches the
// relay's list of alarms.

const (
	// A command that loses its connection is retried with exponential backoff. An immediate retry would fail too,
	// because the Machine learns of the disconnect slightly later than the command does.
	maxAlarmAttempts  = 8
	firstAlarmBackoff = 20 * time.Millisecond
	lastAlarmBackoff  = 1280 * time.Millisecond
	// rateLimitPause is the time between retries of a command that the relay has rate-limited.
	rateLimitPause = 500 * time.Millisecond
)

// alarmState is what a service holds for its calls about alarms.
type alarmState struct {
	// commandLock is held while a command runs. It is a channel so that waiting can be cancelled. The relay allows this
	// computer only one connection, so no other process can change an alarm meanwhile either.
	commandLock chan struct{}
	// phonesChanged is signalled when the alarms may have to be set again for other phones.
	phonesChanged chan struct{}
	// reportedSilences maps an alarm's name to the ID of the last [Silence] (a gap between check-ins that rang the
	// alarm) whose end is being or was reported to the phones. It keeps concurrent check-ins from reporting twice.
	reportedSilences sync.Map

	mu sync.Mutex
	// cache holds the relay's alarms by name, so that not every check-in has to list them. It is nil until they have
	// been listed once.
	cache map[string]Alarm
}

func (a *alarmState) lookUp(name string) (_ Alarm, exists bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	alarm, exists := a.cache[name]
	return alarm, exists
}

func (a *alarmState) remember(alarm Alarm) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.cache[alarm.Name] = alarm
}

func (a *alarmState) forget(name string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.cache, name)
}

func (a *alarmState) hasListed() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.cache != nil
}

// listAlarms fetches the alarms from the relay and refreshes the cache. It must be called inside runAlarmCommand.
func (s *Service) listAlarms(ctx context.Context, t AlarmTransport) ([]Alarm, error) {
	all, err := t.Alarms(ctx)
	if err != nil {
		return nil, err
	}
	s.alarms.mu.Lock()
	defer s.alarms.mu.Unlock()
	s.alarms.cache = map[string]Alarm{}
	for _, a := range all {
		s.alarms.cache[a.Name] = a
	}
	return all, nil
}

func (s *Service) listAlarmsOnce(ctx context.Context, o Options) error {
	if s.alarms.hasListed() {
		return nil
	}
	return s.runAlarmCommand(ctx, o, func(t AlarmTransport) (err error) {
		if !s.alarms.hasListed() { // a call ahead of this one may have listed them meanwhile
			_, err = s.listAlarms(ctx, t)
		}
		return err
	})
}

// runAlarmCommand waits for a connection and for earlier commands, and then runs command. It retries if the connection
// is lost meanwhile.
func (s *Service) runAlarmCommand(ctx context.Context, o Options, command func(AlarmTransport) error) error {
	t, ok := s.transport.(AlarmTransport)
	if !ok {
		return ErrRelayLacksAlarms
	}
	connect := func(m *Machine, now, deadline time.Time) (*Call, error) {
		return m.begin(now, deadline, &Call{options: Options{ConnectTimeout: o.ConnectTimeout}}), nil
	}
	for attempt := 1; ; attempt++ {
		_ = s.transport.Prepare(ctx) // its error concerns message counters, and alarms use none
		if _, err := s.call(ctx, nil, connect); err != nil {
			return err
		}
		err := s.runSerially(ctx, func() error { return command(t) })
		if !errors.Is(err, ErrNotConnected) || attempt == maxAlarmAttempts {
			return err
		}
		_ = backoff.Sleep(ctx, backoff.After(attempt, firstAlarmBackoff, lastAlarmBackoff)) // the next attempt looks at ctx
	}
}

// runSerially runs command under commandLock. While the relay rate-limits the command, it keeps the lock and retries.
// If ctx ends during those retries, the error wraps [ErrTooFast].
func (s *Service) runSerially(ctx context.Context, command func() error) error {
	select {
	case s.alarms.commandLock <- struct{}{}:
		defer func() { <-s.alarms.commandLock }()
	case <-ctx.Done():
		return fmt.Errorf("failed to wait for earlier calls: %w", context.Cause(ctx))
	}
	err := command()
	for errors.Is(err, ErrTooFast) {
		// Retry faster near the deadline. The default timeout and the relay's rate-limit window both last a minute, so
		// the limit may be lifted only just before the deadline.
		pause := rateLimitPause
		if deadline, ok := ctx.Deadline(); ok {
			pause = min(pause, max(time.Until(deadline)/4, firstAlarmBackoff))
		}
		select {
		case <-time.After(pause):
			err = command()
		case <-ctx.Done():
		}
		if err != nil && ctx.Err() != nil {
			return fmt.Errorf("%w: %w", ErrTooFast, context.Cause(ctx))
		}
	}
	return err
}
