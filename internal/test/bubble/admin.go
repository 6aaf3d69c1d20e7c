package bubble

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"blindpost/internal/test/util/faulty"
	"blindpost/shared/dialect/aelos"
	"blindpost/shared/dialect/agentknock"
	"blindpost/shared/dialect/skald"
	"blindpost/shared/relay"
	"blindpost/shared/relay/admin"
	"blindpost/shared/relay/core"
	"blindpost/shared/relay/quota"
	"blindpost/shared/standalone"
	"blindpost/shared/table"
)

// wantNoSecretsInAdmin runs after every scenario, and searches all admin output for secrets.
// Members are identified by their keys, so only the delivery log must be free of keys.
func (w *World) wantNoSecretsInAdmin() {
	ctx := context.Background()
	a := w.Node.Admin(nil)
	text := func(answer any, err error) []byte {
		b, failed := json.Marshal(answer)
		if err := errors.Join(err, failed); err != nil && !w.Failing {
			w.T.Errorf("an admin query failed: %v", err)
		}
		return b
	}
	groups, err := a.List(ctx)
	answers := [][]byte{text(groups, err), text(a.Overview(ctx)), text(a.Asking(ctx))}
	for _, g := range groups[:min(len(groups), 20)] {
		r := admin.Request{ID: g.ID, Addresses: true}
		answers = append(answers, text(a.Show(ctx, r)), text(a.Quota(ctx, r)))
		trail, err := a.Trail(ctx, r)
		if of := w.Secrets.In(text(trail.Entries, err)); of != "" {
			w.T.Errorf("the delivery log leaks %s", of)
		}
	}
	for _, answer := range answers {
		for _, kind := range []string{"a token", "a payload", "a nonce"} {
			if of := w.Secrets.Find(answer, kind); of != "" {
				w.T.Errorf("an admin query leaks %s", of)
			}
		}
	}
}

// wantSameFromScan checks the way in which AWS lists a relay, on whatever state a scenario has left.
func (w *World) wantSameFromScan() {
	ctx := context.Background()
	live := w.Node.Admin(nil)
	reads := 0
	over := func(t table.Table) (*relay.Relay, error) {
		r := relay.New(relay.Options{Table: t, Now: live.Core.Now, Random: rand.Reader, Log: slog.New(slog.DiscardHandler), Limits: w.Cfg.Limits.Relay})
		r.Use(skald.New(r, skald.Options{}))
		r.Use(agentknock.New(r, agentknock.Options{}))
		r.Use(aelos.New(r, aelos.Options{}))
		return r, nil
	}
	counted, _ := over(&faulty.Table{Table: live.Core.Table, Around: func(_ faulty.Step, do func() error) error {
		reads++
		return do()
	}})
	scanned, err := admin.New(admin.Options{Core: counted, Snapshot: live.Snapshot, CoreOver: over}).Scanned(ctx)
	if err != nil {
		w.T.Errorf("Scanned = %v, want nil", err)
		return
	}
	list := func(a *admin.Admin) []any {
		groups, listErr := a.List(ctx)
		slices.SortFunc(groups, func(a, b admin.Group) int { return strings.Compare(a.ID, b.ID) })
		admitted, admittedErr := a.Admitted(ctx)
		return []any{groups, listErr, admitted, admittedErr}
	}
	if got, want := list(scanned), list(live); !reflect.DeepEqual(got, want) || reads > 0 {
		w.T.Errorf("a scan and %d further reads list\n%+v\nwant no further read, and\n%+v", reads, got, want)
	}
}

// WantTrail compares a delivery log with want, and returns it. Each entry is written as those of
// its fields Message, What, Why and Count that are set.
func (w *World) WantTrail(r admin.Request, want ...string) admin.Trail {
	w.T.Helper()
	w.Settle()
	trail, err := w.Node.Admin(nil).Trail(w.T.Context(), r)
	var got []string
	for _, e := range trail.Entries {
		words := strings.Fields(fmt.Sprintln(e.Message, e.What, e.Why, e.Count))
		got = append(got, strings.TrimSuffix(strings.Join(words, " "), " 0"))
	}
	if err != nil || strings.Join(got, "\n") != strings.Join(want, "\n") {
		w.T.Fatalf("the delivery log is\n%q (%v), want\n%q", got, err, want)
	}
	return trail
}

// WantAgrees fails the test if `admin check` finds the database inconsistent.
func (w *World) WantAgrees() {
	w.T.Helper()
	c, err := w.Node.Admin(nil).Check(w.T.Context())
	if err != nil || c.Items == 0 || len(c.Faults) > 0 {
		w.T.Errorf("Check = %v, %v, want some items and no faults", c, err)
	}
}

// ItemsWith returns the keys of the items that have a text in their key or in an attribute.
func (w *World) ItemsWith(text string) (keys []table.Key) {
	w.T.Helper()
	w.Settle()
	err := w.Node.Admin(nil).Snapshot(w.T.Context(), func(it table.Item) error {
		if strings.Contains(fmt.Sprint(it), text) {
			keys = append(keys, it.Key)
		}
		return nil
	})
	if err != nil {
		w.T.Fatal(err)
	}
	return keys
}

// Command is an admin operation that writes.
type Command func(*admin.Admin, context.Context, admin.Request) (admin.Done, error)

// stepLimit is a context that is cancelled after a number of table operations, each of which calls Err first.
type stepLimit struct {
	context.Context
	left atomic.Int64
}

func (f *stepLimit) Err() error {
	if f.left.Add(-1) < 0 {
		return context.Canceled
	}
	return nil
}

// KillAtEachStep crashes the relay before the first step of a command, then before the second, and
// so on until the command ends. After each crash the database must be consistent. A command that
// had not succeeded is repeated. prepare makes a new case, and returns the request and a function
// that checks its effect.
func (w *World) KillAtEachStep(do Command, prepare func() (admin.Request, func())) {
	w.T.Helper()
	w.Failing = true
	for steps := int64(0); !w.T.Failed(); steps++ {
		r, wantDone := prepare()
		w.Settle()
		f := &stepLimit{Context: context.Background()}
		f.left.Store(steps)
		_, err := do(w.Node.Admin(nil), f, r)
		w.Crash()
		if c, err := standalone.CheckStopped(w.T.Context(), w.Cfg.DataDir, time.Now); err != nil || len(c.Faults) > 0 {
			w.T.Errorf("CheckStopped = %v, %v, want no faults", c, err)
		}
		w.Open()
		w.WantAgrees()
		if err != nil {
			if _, err := do(w.Node.Admin(nil), w.T.Context(), r); err != nil && !errors.Is(err, admin.ErrNobody) {
				w.T.Errorf("repeating the command after a crash at step %d: %v", steps, err)
			}
		}
		wantDone()
		w.WantAgrees()
		if f.left.Load() >= 0 {
			if err != nil || steps == 0 {
				w.T.Errorf("the command ends after %d steps with %v, want success after at least one step", steps, err)
			}
			return
		}
	}
}

// SetQuota reloads the quota rules, as SIGHUP does.
func (w *World) SetQuota(rules string) {
	w.Cfg.Limits.Relay.Quota = core.ParseQuota(quota.SplitRules(rules)...)
	w.Node.SetLimits(w.Cfg.Limits)
}
