package skald

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"blindpost/shared/base/sometimes"
	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/internal/core"
	"blindpost/shared/internal/limit"
	"blindpost/shared/internal/quota"
	"blindpost/shared/settings"
	"blindpost/shared/table"
)

// An alarm is a dead man's switch. The agent leaves a message with the relay, as one encrypted copy for each
// client, and checks in by setting the alarm again. If its delay passes without a check-in, the relay delivers
// the copies.

// Limits on alarms. They ensure that a list of alarms fits into one API Gateway message.
const (
	maxAlarms      = 50
	maxAlarmCopies = 16
	maxAlarmLabel  = 512
	maxAlarmSize   = 24 << 10
	alarmIDSize    = 16
	minAlarmDelay  = time.Minute
	maxAlarmDelay  = 35 * 24 * time.Hour
)

// alarmCommand lists, sets or cancels the alarms of an agent.
func (d *Dialect) alarmCommand(ctx context.Context, c *core.Conn, command *skaldpb.AlarmCommand) (outcome, error) {
	if c.Role != roleAgent {
		return failure(codeBadRequest, "only the agent may send this frame"), nil
	}
	if code, fault := alarmFault(command); code != "" {
		return failure(code, fault), nil
	}
	for range d.deps.attempts(ctx) {
		o, err := d.tryAlarmCommand(ctx, c, command)
		over, isQuota := errors.AsType[*quota.Error](err)
		switch {
		case sometimes.True(errors.Is(err, table.ErrCondition), "skald: an alarm or a member changed during its command"):
			continue
		case isQuota:
			return failure(codeQueueFull, over.Error()), nil
		case limit.IsFull(err):
			return failure(codeQueueFull, noRoom), nil
		}
		return o, err
	}
	return outcome{}, fmt.Errorf("failed to change an alarm: %w", table.ErrBusy)
}

// alarmFault returns the error code and text for a malformed or oversized command. The code is ""
// for a valid one.
func alarmFault(command *skaldpb.AlarmCommand) (code, text string) {
	set := command.GetSet()
	delay := time.Duration(set.GetDelaySeconds()) * time.Second
	interval := time.Duration(set.GetRepeatSeconds()) * time.Second
	switch {
	case set == nil && command.GetCancel() == nil:
		return "", ""
	case len(set.GetId())+len(command.GetCancel()) != alarmIDSize || (set != nil && command.GetCancel() != nil):
		return codeBadRequest, "a command must set or cancel one alarm, whose id must be 16 bytes"
	case set == nil:
		return "", ""
	case delay < minAlarmDelay || delay > maxAlarmDelay:
		return codeBadRequest, "the delay of an alarm must be from one minute to 35 days"
	case interval != 0 && (interval < minRepeatInterval || interval > maxRepeatInterval):
		return codeBadRequest, "the time between two rings of an alarm must be from one minute to 12 hours"
	case len(set.GetLabel()) == 0 || len(set.GetCopies()) == 0:
		return codeBadRequest, "an alarm must have a label and at least one copy"
	case len(set.GetLabel()) > maxAlarmLabel || len(set.GetCopies()) > maxAlarmCopies || proto.Size(set) > maxAlarmSize:
		return codePayloadTooLarge, "an alarm must not exceed 16 copies or 24 KiB, and its label must not exceed 512 bytes"
	}
	for _, m := range set.GetCopies() {
		if code, text := messageFault(m, 0, 0); code != "" {
			return code, text
		}
	}
	return "", ""
}

func (d *Dialect) tryAlarmCommand(ctx context.Context, c *core.Conn, command *skaldpb.AlarmCommand) (outcome, error) {
	members, err := d.deps.Members.ListAll(ctx, c.Group)
	if err != nil {
		return outcome{}, err
	}
	i := slices.IndexFunc(members, func(m *core.Member) bool { return m.Lane == c.Lane() })
	if i < 0 {
		return outcome{senderRemoved: true}, nil
	}
	ns := namespaceView{conn: c, agent: members[i]}
	if ns.agent.Conn != c.ID { // replaced: an old check-in must not override a newer one
		return outcome{retry: true}, nil
	}
	ns.clients = slices.DeleteFunc(members, func(m *core.Member) bool { return !isAuthorised(ns.agent, m) })
	switch {
	case command.GetSet() != nil:
		return d.setAlarm(ctx, ns, command.GetSet())
	case command.GetCancel() != nil:
		return d.alarmsAnswer(ns), d.cancelAlarm(ctx, c, hex.EncodeToString(command.GetCancel()))
	}
	all, err := d.alarms.listOf(ctx, ns.agent)
	return d.alarmsAnswer(ns, all...), err
}

// namespaceView is a snapshot of a namespace's members, read for one alarm command.
type namespaceView struct {
	conn    *core.Conn
	agent   *core.Member
	clients []*core.Member // the authorised ones
}

func (d *Dialect) cancelAlarm(ctx context.Context, c *core.Conn, id string) error {
	a, err := d.alarms.find(ctx, c.Group, id)
	if err != nil || !a.exists() {
		return err
	}
	return d.deps.Table.Transact(ctx, append(a.unscheduleAll(), a.op(table.Delete), core.StillCurrent(c)))
}

func (d *Dialect) setAlarm(ctx context.Context, ns namespaceView, set *skaldpb.Alarm) (outcome, error) {
	old, err := d.alarms.find(ctx, ns.agent.Group, hex.EncodeToString(set.GetId()))
	if err != nil {
		return outcome{}, err
	}
	if bytes.Equal(old.attrs[alarmLabel].Raw(), set.GetLabel()) { // a repeat of the same command
		return d.alarmsAnswer(ns, old), nil
	}
	put := d.alarms.write(old, table.Put)
	put.Set[core.AttrGeneration] = table.String(ns.agent.Generation)
	put.Set[alarmLabel] = table.Bytes(set.GetLabel())
	put.Set[alarmDelay] = table.Number(int64(set.GetDelaySeconds()))
	put.Set[alarmSetAt] = table.Number(d.deps.Now().UnixMilli())
	if since := old.attrs[alarmSilent]; since.Num() != 0 && uint64(since.Num()) != set.GetSilentSinceMs() {
		put.Set[alarmSilent] = since
	}
	checks, err := addCopies(put, ns, set.GetCopies())
	if err != nil {
		return outcome{}, err
	}
	if len(checks) == 0 {
		return failure(codeNotFound, "there is no such recipient in this namespace"), nil
	}
	addRepeatSettings(put, ns, set)
	next := alarm{group: old.group, id: old.id, attrs: put.Set}
	err = d.withinAlarmLimits(ctx, ns, old, next, func() error {
		clock, err := d.alarms.readClock(ctx)
		if err != nil {
			return err
		}
		entry := next.schedule(put, clock.deadlineAfter(next.delay()))
		return d.deps.Table.Transact(ctx, slices.Concat([]table.Op{put, entry, markAlarmUser(ns.conn)}, old.unscheduleAll(), checks))
	})
	if errors.Is(err, errTooManyAlarms) {
		return failure(codeQueueFull, err.Error()), nil
	}
	return d.alarmsAnswer(ns, next), err
}

// addCopies adds the copies for authorised clients to put. It returns the operations that check that those are still
// members, because a revocation deletes only the copies that were written before it.
func addCopies(put table.Op, ns namespaceView, copies []*skaldpb.Message) (checks []table.Op, _ error) {
	for _, client := range ns.clients {
		i := slices.IndexFunc(copies, func(m *skaldpb.Message) bool { return hex.EncodeToString(m.GetPeer()) == client.Key })
		if i < 0 {
			continue
		}
		message := &skaldpb.Message{Ciphertext: copies[i].GetCiphertext(), Nonce: copies[i].GetNonce(), Peer: decodeHex(ns.agent.Key)}
		f, err := encode(&skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_Message{Message: message}})
		if err != nil {
			return nil, err
		}
		put.Set[alarmCopy+client.Lane] = table.Bytes(f.Data)
		checks = append(checks, client.CheckOp())
	}
	return checks, nil
}

// markAlarmUser returns an operation that sets attrAlarms, on condition that c is still the agent's
// connection.
func markAlarmUser(c *core.Conn) table.Op {
	change := core.MemberChange{Attrs: map[string]table.Value{attrAlarms: table.Number(1)}}
	return core.UpdateOp(c.Group, c.Member, change, core.StillCurrent(c).Conds...)
}

var errTooManyAlarms = fmt.Errorf("a namespace must have at most %d alarms", maxAlarms)

// withinAlarmLimits calls store if next may replace old. A check-in counts as a message in the
// daily quotas. A check-in that takes no more space than the last is never refused for lack of
// space, because that would cause a false alarm.
func (d *Dialect) withinAlarmLimits(ctx context.Context, ns namespaceView, old, next alarm, store func() error) error {
	if !old.exists() {
		all, err := d.alarms.listOf(ctx, ns.agent)
		if err != nil {
			return err
		}
		if len(all) >= maxAlarms {
			return errTooManyAlarms
		}
	}
	q, err := d.deps.Quotas.Of(ctx, next.group, "")
	if err != nil {
		return err
	}
	if err := d.deps.Quotas.AllowMessage(ctx, q, int(next.size())); err != nil {
		return err
	}
	growth := next.size() - old.size()
	if growth > 0 {
		if err := d.deps.Storage.AllowStore(ctx, next.group, ns.conn.ID, int(growth)); err != nil {
			return err
		}
	}
	if growth > 0 && q.Stored > 0 {
		unlock, err := d.LockLane(ctx, next.group, "") // as the mailbox does under this quota
		if err != nil {
			return err
		}
		defer unlock()
		_, used, err := d.Use(ctx, next.group)
		if err != nil {
			return err
		}
		if used.Stored+growth > q.Stored {
			return d.deps.Quotas.Exceeded(next.group, settings.QuotaStored)
		}
	}
	if err := store(); err != nil {
		return err
	}
	d.deps.Quotas.CountMessage(ctx, q, int(next.size()))
	return nil
}

func (d *Dialect) alarmsAnswer(ns namespaceView, all ...alarm) outcome {
	answer := &skaldpb.Alarms{Recipients: &skaldpb.ClientStates{NowMs: uint64(d.deps.Now().UnixMilli())}}
	for _, a := range all {
		listed := &skaldpb.Alarm{
			Id:            decodeHex(a.id),
			DelaySeconds:  uint32(a.attrs[alarmDelay].Num()),
			Label:         a.attrs[alarmLabel].Raw(),
			SilentSinceMs: uint64(a.attrs[alarmSilent].Num()),
			SetAtMs:       uint64(a.attrs[alarmSetAt].Num()),
			Waiting:       a.isArmed(),
			RepeatSeconds: uint32(a.attrs[alarmInterval].Num()),
		}
		for _, client := range ns.clients {
			if a.copyFor(client) != nil {
				listed.Copies = append(listed.Copies, &skaldpb.Message{Peer: decodeHex(client.Key)})
			}
		}
		answer.Alarms = append(answer.Alarms, listed)
	}
	for _, client := range ns.clients {
		if slices.ContainsFunc(all, func(a alarm) bool { return a.copyFor(client) != nil }) {
			state := d.clientState(client, d.deps.Members.Online(client), d.deps.Waker.Status(client))
			answer.Recipients.Clients = append(answer.Recipients.Clients, state)
		}
	}
	return outcome{answer: &skaldpb.RelayFrame{Alarms: answer}}
}
