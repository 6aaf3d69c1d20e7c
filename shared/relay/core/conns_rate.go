package core

import (
	"context"
	"time"
)

// Each connection has two rate limits per minute: one for messages, and one for all other frames. The runtime keeps
// the counts, in memory in one process, and in the connection's record on Lambda.

// budget names one of the two rate limits of a connection.
type budget int

const (
	messageBudget budget = iota
	controlBudget
	budgets // the number of budgets
)

// TakeMessage counts a message of a connection, and reports whether it is within the rate limit.
func (cs *Conns) TakeMessage(ctx context.Context, c *Conn) (bool, error) {
	return cs.take(ctx, c, messageBudget, cs.env.Limits().MessagesPerMinute)
}

// TakeMessageOf is TakeMessage with a limit of the protocol; 0 is no limit.
func (cs *Conns) TakeMessageOf(ctx context.Context, c *Conn, limit int64) (bool, error) {
	return cs.take(ctx, c, messageBudget, limit)
}

// TakeControl is TakeMessage for any other frame.
func (cs *Conns) TakeControl(ctx context.Context, c *Conn) (bool, error) {
	return cs.take(ctx, c, controlBudget, cs.env.Limits().ControlPerMinute)
}

// take counts the current frame against a budget. A redelivered frame passes without being counted again if the record
// names it as the last one counted. Otherwise a fault of the relay would use up the peer's budget.
func (cs *Conns) take(ctx context.Context, c *Conn, b budget, limit int64) (bool, error) {
	if limit == 0 || (c.frameMayRepeat() && c.frame == c.counted) {
		return true, nil
	}
	ok, save := cs.state.take(c, b, limit)
	if save {
		return ok, cs.Save(ctx, c)
	}
	return ok, nil
}

// MessageBudgetIn is the time until TakeMessage has a new budget.
func (cs *Conns) MessageBudgetIn(c *Conn) time.Duration { return cs.state.budgetIn(c, messageBudget) }

// ControlBudgetIn is the time until TakeControl has a new budget.
func (cs *Conns) ControlBudgetIn(c *Conn) time.Duration { return cs.state.budgetIn(c, controlBudget) }
