package inbox

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

// This file runs the commands that list, set and cancel alarms at the relay one at a time, and retries them.

const (
	// A command whose connection has ended is tried again, after a pause that doubles. The machine hears of that end a
	// moment later, and until then takes the connection for open.
	maxAlarmAttempts = 8
	firstAlarmPause  = 20 * time.Millisecond
	// tooFastPause is the time between two attempts of the command whose turn it is, while the relay limits the rate.
	tooFastPause = 500 * time.Millisecond
)

// alarmState is what a service holds for its calls about alarms.
type alarmState struct {
	// turn is a semaphore that is held while a command runs. The relay allows an identity only one connection, so nobody
	// else can change an alarm between the holder's listing and setting it.
	turn chan struct{}
	// phonesChanged is signalled when the alarms may have to be set again for other phones.
	phonesChanged chan struct{}
	// endedSilence has, by the name of an alarm, the last Silence.ID whose end a check-in has undertaken to report.
	endedSilence sync.Map

	mu sync.Mutex
	// known has the alarms by name, as of the last list and the commands since. It is nil before the first list, and
	// spares the later check-ins a list of their own.
	known map[string]Alarm
}

func (a *alarmState) lookUp(name string) (_ Alarm, exists bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	alarm, exists := a.known[name]
	return alarm, exists
}

func (a *alarmState) remember(alarm Alarm) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.known[alarm.Name] = alarm
}

func (a *alarmState) forget(name string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.known, name)
}

func (a *alarmState) hasListed() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.known != nil
}

// listAlarms fetches the alarms from the relay and refreshes the cache. It must be called inside withAlarms.
func (s *Service) listAlarms(ctx context.Context, t AlarmTransport) ([]Alarm, error) {
	all, err := t.Alarms(ctx)
	if err != nil {
		return nil, err
	}
	s.alarms.mu.Lock()
	defer s.alarms.mu.Unlock()
	s.alarms.known = map[string]Alarm{}
	for _, a := range all {
		s.alarms.known[a.Name] = a
	}
	return all, nil
}

func (s *Service) listAlarmsOnce(ctx context.Context, o Options) error {
	if s.alarms.hasListed() {
		return nil
	}
	return s.withAlarms(ctx, o, func(t AlarmTransport) (err error) {
		if !s.alarms.hasListed() { // a call ahead of this one may have listed them meanwhile
			_, err = s.listAlarms(ctx, t)
		}
		return err
	})
}

// withAlarms waits for a connection and for earlier commands, and then runs command. It retries if the connection is
// lost meanwhile.
func (s *Service) withAlarms(ctx context.Context, o Options, command func(AlarmTransport) error) error {
	t, ok := s.transport.(AlarmTransport)
	if !ok {
		return ErrRelayLacksAlarms
	}
	connect := func(m *Machine, now, deadline time.Time) (*Call, error) {
		return m.begin(now, deadline, &Call{options: Options{ConnectTimeout: o.ConnectTimeout}}), nil
	}
	for attempt := 0; ; attempt++ {
		_ = s.transport.Prepare(ctx) // an alarm uses no counter, so it does not need the state to be saved
		if _, err := s.call(ctx, nil, connect); err != nil {
			return err
		}
		err := s.inTurn(ctx, func() error { return command(t) })
		if !errors.Is(err, ErrNotConnected) || attempt == maxAlarmAttempts-1 {
			return err
		}
		select {
		case <-time.After(firstAlarmPause << attempt):
		case <-ctx.Done():
		}
	}
}

// inTurn runs commands in the order of their arrival. One that meets the rate limit keeps its turn, and is repeated
// until ctx ends. Its error is then an [ErrTooFast].
func (s *Service) inTurn(ctx context.Context, command func() error) error {
	select {
	case s.alarms.turn <- struct{}{}:
		defer func() { <-s.alarms.turn }()
	case <-ctx.Done():
		return fmt.Errorf("failed to wait for earlier calls: %w", context.Cause(ctx))
	}
	err := command()
	for errors.Is(err, ErrTooFast) {
		// The default timeout is as long as the relay's minute, so that may end just before the deadline.
		pause := tooFastPause
		if deadline, ok := ctx.Deadline(); ok {
			pause = min(pause, max(time.Until(deadline)/4, firstAlarmPause))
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
