package skald

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"blindpost/internal/util/sometimes"
	"blindpost/shared/relay/core"
	"blindpost/shared/table"
)

// This file times the absence of an agent that has a will.
//
// When the agent leaves, a job waits for the first part of the delay. If the agent is back by then, as after nearly every
// reconnect, nothing is written. Otherwise the job arms the will for the rest, as an ordinary alarm. If the agent returns
// after that, the sweep that finds the will due disarms it.

// jobWill arms the will for the absence that its body names.
const jobWill = "will"

// absence names the time that follows one connection of an agent.
type absence struct {
	Group string `json:"g"`
	Agent string `json:"m"`
	// MailboxID tells the agent from that of a namespace that was deleted and created again, whose epochs repeat.
	MailboxID string `json:"l"`
	Epoch     int64  `json:"e"`
}

func absenceOf(agent *core.Member) absence {
	return absence{Group: agent.Group, Agent: agent.Key, MailboxID: agent.MailboxID, Epoch: agent.Epoch}
}

// longestWillWait is the most by which SQS delays a job.
const longestWillWait = 15 * time.Minute

// willWait returns the part of a will's delay for which its job waits. The job cannot tell whether the relay was down
// meanwhile, so at least half of the delay is left to the alarm clock, which can.
func willWait(delay time.Duration) time.Duration { return min(delay/2, longestWillWait) }

// timedDelay returns the part of the delay that the alarm clock measures.
func (a alarm) timedDelay() time.Duration {
	if a.isWill() {
		return a.delay() - willWait(a.delay())
	}
	return a.delay()
}

// isArmedFor reports whether the agent has stayed away since its will was armed.
func (a alarm) isArmedFor(agent *core.Member) bool {
	return a.isArmed() && agent.Conn == "" && a.attrs[alarmSetAt].Num() == agent.Seen.UnixMilli()
}

// needsArming reports whether the will of an absent agent has neither been armed for this absence nor fired.
func (a alarm) needsArming(agent *core.Member) bool { return a.hasCopies() && !a.isArmedFor(agent) }

// watchAbsence implements core.Features.Absent.
func (al *alarms) watchAbsence(ctx context.Context, m *core.Member, since time.Time) (hasJob bool, _ error) {
	delay := time.Duration(m.Attr(attrWill).Num()) * time.Second
	if delay == 0 {
		return false, nil
	}
	if hasLeftEarlier := m.Conn == ""; hasLeftEarlier { // so the first job may have done its work
		will, err := al.find(ctx, m.Group, willID)
		if err != nil || !will.needsArming(m) {
			return false, err
		}
	}
	body, err := json.Marshal(absenceOf(m))
	if err != nil {
		return false, fmt.Errorf("failed to encode the job of a will: %w", err)
	}
	return true, al.deps.Jobs.Schedule(ctx, al, jobWill, body, since.Add(willWait(delay)))
}

// armWill runs a jobWill.
func (al *alarms) armWill(ctx context.Context, body []byte) error {
	var away absence
	if err := json.Unmarshal(body, &away); err != nil {
		return fmt.Errorf("failed to decode the job of a will: %w", err)
	}
	for range al.deps.attempts(ctx) {
		err := al.tryArmWill(ctx, away)
		if sometimes.True(errors.Is(err, table.ErrCondition), "skald: a will or its agent changed while it was armed") {
			continue // the agent has returned, or another job has armed the will or started the clock
		}
		return err
	}
	return fmt.Errorf("failed to arm a will: %w", table.ErrBusy)
}

func (al *alarms) tryArmWill(ctx context.Context, away absence) error {
	agent, err := al.deps.Members.Get(ctx, away.Group, away.Agent)
	if err != nil || agent == nil {
		return err
	}
	if agent.Conn != "" || absenceOf(agent) != away {
		return nil // it has been back, and a later absence has a job of its own
	}
	will, err := al.find(ctx, away.Group, willID)
	if err != nil || !will.needsArming(agent) {
		return err
	}
	clock, err := al.readOrStartClock(ctx)
	if err != nil {
		return err
	}
	change := al.newChange(will, table.Update)
	change.set(alarmSetAt, table.Number(agent.Seen.UnixMilli()))
	change.schedule(clock.deadlineAfter(will.timedDelay()))
	// Without the check, a job that is held up here could replace the arming of a later absence by its own.
	return al.deps.Table.Transact(ctx, slices.Concat(will.unschedule(), change.ops(), []table.Op{stillAwayOp(agent)}))
}

// stillAwayOp fails its transaction if an agent that was read without a connection has joined since.
func stillAwayOp(agent *core.Member) table.Op { return agent.CheckOp(core.IfEpoch(agent.Epoch)) }

// disarm takes a will off the schedule, and keeps the copies that it has not stored.
//
// A sweep may have stored a copy, and died before it asked for the push. If the agent was then back too briefly to send
// the end, nothing else would ring that phone. So the delivery of such a copy is started again.
func (al *alarms) disarm(ctx context.Context, will alarm, members []*core.Member) error {
	for _, m := range members {
		if seq := will.attrs[alarmStored+m.MailboxID].Num(); seq != 0 {
			if err := al.mail.Redispatch(ctx, m, seq); err != nil {
				return err
			}
		}
	}
	change := al.newChange(will, table.Update)
	change.remove(alarmEntry)
	change.remove(will.attrNames(alarmStored)...)
	al.startRenewals(change)
	return al.deps.Table.Transact(ctx, slices.Concat(will.unschedule(), change.ops()))
}

// wasJustResumed reports whether a suspension has kept the agent away, and has ended too recently for it to be back.
func (al *alarms) wasJustResumed(agent *core.Member) bool {
	return agent.ResumedAt().After(agent.Seen) && al.deps.Now().Sub(agent.ResumedAt()).Abs() < maxGrace
}
