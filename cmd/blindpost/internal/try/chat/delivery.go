package chat

import (
	"context"
	"errors"
	"time"

	"blindpost/cmd/blindpost/internal/cli/dial"
	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/shared/client/skald"
)

// No more input is read while this much waits for a connection or a result. Both bounds are below
// what the library holds for one recipient, so Submit does not block the loop.
const (
	maxWaiting      = 200
	maxWaitingBytes = 2 << 20
)

// throttleQuiet is how long the chat must go without being rate-limited before it mentions the limit again.
const throttleQuiet = 5 * time.Minute

// delivery tracks the outcome of each line of input, which decides the exit status.
type delivery struct {
	// held are lines that wait for the connection, pending the stored messages that wait for
	// their result, oldest first; bytes is the size of both.
	held    []string
	pending []submitted
	bytes   int

	// failed counts the lines and messages that were refused, here or by the relay. unanswered
	// counts the messages that had no result when the chat ended. unconfirmed counts those sent to
	// a relay that reports no results.
	failed, unanswered, unconfirmed int
	// untracked is true if a line was sent whose refusal would come as a Fault, not in a receipt.
	untracked bool
	// sentLive is true if a line was sent with /live.
	sentLive bool
	// throttled is when the rate limit was last hit.
	throttled time.Time
	// stuckSince is the start of the current wait for the relay, or zero. --connect-timeout bounds that wait.
	stuckSince time.Time
}

// submitted is a stored message without a result.
type submitted struct {
	receipt *skald.Receipt
	to      skald.PublicKey
	name    string // of the recipient, within a sentence
	size    int
}

func (d *delivery) waiting() int { return len(d.held) + len(d.pending) }

func (d *delivery) full() bool { return d.waiting() >= maxWaiting || d.bytes >= maxWaitingBytes }

// nextResult is closed when the oldest pending message has its result; nil if there is none.
func (d *delivery) nextResult() <-chan struct{} {
	if len(d.pending) == 0 {
		return nil
	}
	return d.pending[0].receipt.Done()
}

func (d *delivery) hasResult() bool {
	select {
	case <-d.nextResult():
		return true
	default:
		return false
	}
}

// fail reports a line or message that was not sent or not accepted.
func (t *chatLoop) fail(format string, args ...any) {
	t.failed++
	t.screen.Warn(format, args...)
}

// mistake reports a line that was not understood. In a terminal the user can retype it. In piped
// input it counts as a failure, because it may have been meant as a message.
func (t *chatLoop) mistake(format string, args ...any) {
	if !t.interactive {
		t.failed++
	}
	t.screen.Warn(format, args...)
}

// hold keeps a line until there is a connection.
func (t *chatLoop) hold(text string) {
	t.held = append(t.held, text)
	t.bytes += len(text)
	if len(t.held) == 1 {
		t.screen.Note("No connection yet: this will be sent once there is one.")
	}
}

// release handles the lines that were held for a connection.
func (t *chatLoop) release(ctx context.Context) {
	held := t.held
	t.held = nil
	for _, text := range held {
		t.bytes -= len(text)
		t.runLine(ctx, text)
	}
}

// send sends a line of the input to one peer, which is called name. It returns the payload's id, "" if it was not sent.
func (t *chatLoop) send(ctx context.Context, to skald.PublicKey, name string, kind skald.Kind, body any, live bool) string {
	p, err := t.session.NewPayload(kind, body)
	switch {
	case err != nil:
	case live:
		if err = t.session.Send(ctx, to, p, true); err == nil {
			t.sentWithoutReceipt = true
			t.untracked = true
			t.sentLive = true
		}
	default:
		var r *skald.Receipt
		if r, err = t.session.Submit(ctx, to, p); err == nil {
			t.pending = append(t.pending, submitted{r, to, name, len(p.Body)})
			t.bytes += len(p.Body)
			t.untracked = t.untracked || t.noAcks
		}
	}
	if err != nil {
		t.fail("Not sent to %s: %s.", name, dial.Explain(err))
		return ""
	}
	return p.ID
}

// settle reports the result of the oldest pending message, without waiting for it.
func (t *chatLoop) settle() {
	m := t.pending[0]
	err := skald.ErrNotConnected // unless the session has answered before its end
	if t.hasResult() {
		err = m.receipt.Wait(context.Background())
	}
	t.pending = t.pending[1:]
	t.bytes -= m.size
	t.stuckSince = time.Time{}
	away := t.isConnected && !t.online[m.to]
	switch {
	case err == nil:
		if away {
			t.screen.Note("%s is away: the relay keeps this, encrypted.", terminal.Capital(m.name))
		}
	case errors.Is(err, skald.ErrUnconfirmed):
		t.unconfirmed++
		t.sentWithoutReceipt = true
		t.untracked = true
		if away {
			t.screen.Note("%s is away: sent, unconfirmed.", terminal.Capital(m.name))
		}
	case errors.Is(err, skald.ErrNotConnected):
		t.unanswered++
	case errors.Is(err, skald.ErrUnknownPeer):
		t.fail("Not delivered to %s: it was revoked first.", m.name)
	default:
		t.fail("Not sent to %s: %s.", m.name, dial.Explain(err))
	}
}

// fault reports an error that is not tied to a message. It counts as a failure if a line of input
// may have caused it.
func (t *chatLoop) fault(err error) {
	_, refusal := errors.AsType[*skald.RelayError](err)
	if t.untracked && (refusal || errors.Is(err, skald.ErrUnconfirmed) || errors.Is(err, skald.ErrNotConnected)) {
		t.failed++
	}
	t.screen.Warn("%s.", terminal.Capital(dial.Explain(err)))
}

func (t *chatLoop) throttle(e skald.Throttled) {
	if time.Since(t.throttled) > throttleQuiet {
		t.screen.Note("The relay limits messages per minute. Sending resumes in %v.", max(e.RetryIn.Round(time.Second), time.Second))
	}
	t.throttled = time.Now()
	t.stuckSince = time.Time{}
}

// giveUpTimer returns a channel that fires when --connect-timeout expires, or nil if no timeout applies. It applies
// only while lines are waiting and no more input can be read, so a piped `tail -F` survives an outage. Reconnecting
// does not restart the timeout; only a message's result or a rate-limit response does.
func (t *chatLoop) giveUpTimer() <-chan time.Time {
	stuck := t.waiting() > 0 && (t.finishing() || (t.full() && !t.interactive && !t.stay))
	if !stuck || t.connectTimeout == 0 || t.awaitsPermission {
		t.stuckSince = time.Time{}
		return nil
	}
	if t.isConnected || t.leaving || !t.tried {
		return nil
	}
	if t.stuckSince.IsZero() {
		t.stuckSince = time.Now()
		t.screen.Note("Waiting up to %v for the relay (--connect-timeout).", t.connectTimeout)
	}
	return time.After(time.Until(t.stuckSince.Add(t.connectTimeout)))
}

// summarize says what was not accepted, once the session has ended. It reports whether nothing failed.
func (t *chatLoop) summarize() (ok bool) {
	for len(t.pending) > 0 {
		t.settle()
	}
	if t.unconfirmed > 0 {
		t.screen.Note("%s sent, unconfirmed: this relay does not acknowledge messages.", terminal.Plural(t.unconfirmed, "message"))
	}
	if len(t.held) > 0 {
		t.screen.Warn("Not sent, because there was no connection: %s.", terminal.Plural(len(t.held), "line"))
	}
	if t.unanswered > 0 {
		t.screen.Warn("Not confirmed by the relay, and possibly lost: %s.", terminal.Plural(t.unanswered, "message"))
	}
	if t.failed > 0 {
		t.screen.Warn("Not everything was accepted: %s, see above.", terminal.Plural(t.failed, "error"))
	}
	return len(t.held)+t.unanswered+t.failed == 0
}
