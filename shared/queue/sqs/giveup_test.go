package sqs_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/shared/base/backoff"
	"blindpost/shared/queue/sqs"
)

// Message a1 always fails, and a2 follows it in the same group. "5:a1" is a1 on its fifth delivery, from which
// on GiveUp is called. Its result (givenUp, err) decides which messages run, and which are reported as failed.
func TestGiveUp(t *testing.T) {
	failures := map[string]func(context.Context) error{
		"an error": func(context.Context) error { return errors.New("failed on purpose") },
		"a panic":  func(context.Context) error { panic("on purpose") },
		"a hang": func(ctx context.Context) error {
			<-ctx.Done()
			return ctx.Err()
		},
	}
	for _, tt := range []struct {
		name, batch string
		givenUp     bool
		err         error
		ran, failed string
	}{
		{"too early", "4:a1 4:a2", true, nil, "a1", "a1 a2"},
		{"deleted before the rest runs", "5:a1 5:a2", true, nil, "a1", "a2"},
		{"alone", "50:a1", true, nil, "a1", ""},
		{"the rest waits", "5:a1 5:a2", false, errors.New("cannot close"), "a1", "a1 a2"},
		{"retried", "5:a1 1:a2", false, nil, "a1 a2(overtakes)", "a1"},
	} {
		for how, fail := range failures {
			t.Run(tt.name+" after "+how, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					giveUp := func(ctx context.Context, _ sqs.Message) (bool, error) {
						return tt.givenUp, errors.Join(tt.err, ctx.Err())
					}
					consumer := sqs.NewConsumer(nil, sqs.ConsumerOptions{MaxAttempts: 5, GiveUp: giveUp})
					ctx, cancel := context.WithTimeout(t.Context(), 15*time.Second)
					defer cancel()
					var ran, failed []string
					res := consumer.Consume(ctx, batch(strings.Fields(tt.batch)...), func(ctx context.Context, m sqs.Message) error {
						name := m.ID
						if m.Overtakes {
							name += "(overtakes)"
						}
						ran = append(ran, name)
						if m.ID == "a1" {
							return fail(ctx)
						}
						return nil
					})
					for _, f := range res.BatchItemFailures {
						failed = append(failed, f.ItemIdentifier)
					}
					ran = slices.Compact(ran)
					if strings.Join(ran, " ") != tt.ran || strings.Join(failed, " ") != tt.failed {
						t.Errorf("Consume(%s) ran %v and reported %v, want [%s] and [%s]", tt.batch, ran, failed, tt.ran, tt.failed)
					}
				})
			})
		}
	}
}

// Each message needs five seconds, and "job" hangs and is not given up. What lacks the time must come again.
func TestNoMessageIsGivenUpForLackOfTime(t *testing.T) {
	for messages, want := range map[string]string{"5:j1 5:j2 5:j3": "[{j2} {j3}]", "5:job 5:j1": "[{job} {j1}]"} {
		synctest.Test(t, func(t *testing.T) {
			giveUp := func(_ context.Context, m sqs.Message) (bool, error) {
				if m.ID != "job" {
					t.Errorf("Consume(%s) gave up %s", messages, m.ID)
				}
				return false, nil
			}
			ctx, cancel := context.WithTimeout(t.Context(), 15*time.Second)
			defer cancel()
			consumer := sqs.NewConsumer(nil, sqs.ConsumerOptions{MaxAttempts: 5, GiveUp: giveUp})
			res := consumer.Consume(ctx, batch(strings.Fields(messages)...), func(ctx context.Context, m sqs.Message) error {
				if m.ID == "job" {
					return backoff.Sleep(ctx, time.Hour)
				}
				return backoff.Sleep(ctx, 5*time.Second)
			})
			if got := fmt.Sprint(res.BatchItemFailures); got != want {
				t.Errorf("Consume(%s) reported %s, want %s", messages, got, want)
			}
		})
	}
}
