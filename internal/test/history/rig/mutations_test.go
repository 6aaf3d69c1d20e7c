package rig

import (
	"context"
	"errors"
	"flag"
	"path/filepath"
	"slices"
	"testing"

	aelos "blindpost/internal/test/aelos/sim"
	agentknock "blindpost/internal/test/agentknock/sim"
	"blindpost/internal/test/engine"
	"blindpost/internal/test/history"
	skald "blindpost/internal/test/skald/sim"
	"blindpost/internal/test/util/seeds"
	"blindpost/shared/gateway"
	"blindpost/shared/queue"
	"blindpost/shared/relay"
)

// A mutation is a deliberate bug in the relay. This file reuses the simulator's mutations to show that the
// black-box checkers of package history can fail.

var mutants = flag.Int("mutants", 0, "how many histories for each mutation at most")

var mutations = map[string][]engine.Mutation{
	history.Skald: skald.Mutations(), history.Agentknock: agentknock.Mutations(), history.Aelos: aelos.Mutations(),
}

func mutationNamed(protocol, name string) engine.Mutation {
	i := slices.IndexFunc(mutations[protocol], func(m engine.Mutation) bool { return m.Name == name })
	return mutations[protocol][i]
}

// searchForFailure runs histories until one fails with the mutation, and its plan passes without.
func searchForFailure(t *testing.T, protocol string, m engine.Mutation, first uint64, most int) (int, history.Plan, history.Finding) {
	for i := range most {
		p := history.NewPlan(first+uint64(i), []history.House{history.Memory, history.Cloud}[i%2], protocol)
		if leftOut(p) {
			continue
		}
		if found := inBubble(t, p, plant(m)).Check(); len(found) > 0 && passes(t, p) {
			return i + 1, p, found[0]
		}
	}
	return 0, history.Plan{}, history.Finding{}
}

// passes tries several schedules, so that no mutation gets the credit for a fault of the relay.
func passes(t *testing.T, p history.Plan) bool {
	for range 4 {
		if len(inBubble(t, p, noMutation).Check()) > 0 {
			return false
		}
	}
	return true
}

// The checkers find a simple mutation in each protocol, and the history can be drawn.
func TestJudgeSees(t *testing.T) {
	first := seeds.First(t)
	for protocol, name := range map[string]string{history.Skald: "never-offline", history.Agentknock: "payload-encoded-again", history.Aelos: "silent-zero"} {
		m := mutationNamed(protocol, name)
		p := history.NewPlan(first, history.Memory, protocol)
		p.Steps = nil
		if found := inBubble(t, p, noMutation).Check(); len(found) > 0 {
			t.Fatalf("Check without the mutation %s = %v, want no findings", name, found)
		}
		h := inBubble(t, p, plant(m))
		if len(h.Check()) == 0 {
			t.Fatalf("Check with the mutation %s found nothing, want a finding", name)
		}
		if err := h.Draw(filepath.Join(t.TempDir(), name)); err != nil {
			t.Error(err)
		}
	}
}

// plant returns the function that applies m to a relay's table, gateway and queue.
func plant(m engine.Mutation) Plant {
	if port := ported(m.Name); port != nil {
		return port
	}
	return func(o *relay.Options, current func() *relay.Relay) {
		e := engine.Outside(current)
		if m.Table != nil {
			o.Table = m.Table(e, o.Table)
		}
		if m.Front != nil {
			// Mutations know a failed post by the error of the engine.
			onPost(o, func(ctx context.Context, next gateway.Front, c gateway.Conn, m gateway.Message) (gateway.Outcome, error) {
				out, err := next.Post(ctx, c, m)
				if err != nil && !errors.Is(err, gateway.ErrGone) {
					err = errors.Join(err, engine.ErrInjected)
				}
				return out, err
			})
			o.Front = m.Front(e, o.Front)
		}
		if m.Send != nil {
			o.Queue = lossy{o.Queue, m.Send}
		}
	}
}

func onPost(o *relay.Options, post func(context.Context, gateway.Front, gateway.Conn, gateway.Message) (gateway.Outcome, error)) {
	next := o.Front
	o.Front = &engine.MutantFront{Front: next, OnPost: func(ctx context.Context, c gateway.Conn, m gateway.Message) (gateway.Outcome, error) {
		return post(ctx, next, c, m)
	}}
}

type lossy struct {
	queue.Queue
	keeps func(*engine.Engine, queue.Job) bool
}

func (q lossy) Send(ctx context.Context, j queue.Job) error {
	if !q.keeps(nil, j) {
		return nil
	}
	return q.Queue.Send(ctx, j)
}
