package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"blindpost/internal/aws/stackspec"
)

// obey runs the commands of a script, one on each line, and prints "done" after each.
func (s *server) obey(ctx context.Context, input io.Reader) error {
	lines := make(chan string)
	go func() {
		defer close(lines)
		for scanner := bufio.NewScanner(input); scanner.Scan(); {
			lines <- scanner.Text()
		}
	}()
	for {
		select {
		case <-ctx.Done():
			return nil
		case line, ok := <-lines:
			if !ok {
				return nil
			}
			if err := s.command(ctx, line); err != nil {
				return fmt.Errorf("%s: %w", line, err)
			}
			s.trace.printf("done\n")
		}
	}
}

func (s *server) command(ctx context.Context, line string) error {
	switch verb, argument, _ := strings.Cut(line, " "); verb {
	case "stop": // AWS cannot be stopped, so it becomes unreachable and keeps its data
		s.endpoint.close()
		s.api.EndAll()
		s.front.close()
		return nil
	case "start":
		if err := s.endpoint.reopen(s); err != nil {
			return err
		}
		return s.front.open()
	case "pushes": // the script plays the phones that SNS cannot reach
		for _, push := range s.stack.SNS.Pushes() {
			s.trace.printf("SNS %s %s\n", push.Token, push.Payload)
		}
		return nil
	case "pass":
		d, err := time.ParseDuration(argument)
		if err != nil {
			return err
		}
		if d < 0 { // a script that begins with this can end at the time of its clients' clocks
			s.ahead.Add(int64(d))
			return nil
		}
		return s.pass(ctx, d)
	default:
		return fmt.Errorf("unknown command %q", verb)
	}
}

// pass advances the functions' clock by d, with the sweeps and the delayed jobs that would run in that time. Before each step
// it waits until the queue is idle.
func (s *server) pass(ctx context.Context, d time.Duration) error {
	const quiet = 10 * time.Millisecond // twice the longest delay of a frame in the emulator
	for ; d > 0; d -= stackspec.ScheduleEvery {
		if err := s.settle(ctx, quiet); err != nil {
			return err
		}
		step := min(d, stackspec.ScheduleEvery)
		s.ahead.Add(int64(step))
		s.stack.Queues.Advance(step)
		s.api.EndExpired()
		if err := s.stack.Sweep(); err != nil {
			return err
		}
	}
	return s.settle(ctx, quiet)
}
