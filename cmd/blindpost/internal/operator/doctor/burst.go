//go:build !noaws

package doctor

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/shared/client/skald"
	"blindpost/shared/dialect/skald/skaldpb"
)

// burstSize is below the default of messages-per-minute.
const burstSize = 50

const (
	gatewayAdvice = "API Gateway promises neither order nor delivery, and the relay cannot repair that. Clients without acknowledged delivery,\n" +
		"such as published ones, lose a message that is dropped or overtaken here: let them use the binary front (blindpost:binary-front).\n" +
		"Blindpost's own clients are safe: they number their messages and resend what is not acknowledged."
	throttleAdvice    = "API Gateway refuses frames above blindpost:throttle-rate and blindpost:throttle-burst, and when the queue fails."
	binaryFrontAdvice = "A binary front keeps the order and drops nothing. Read its log and that of functions/message, and look at any proxy in between."
)

// burstResult is what became of the messages of a burst.
type burstResult struct {
	text bool // the front carries base64 text, as API Gateway does

	seen      [burstSize]bool
	arrived   int // distinct messages
	highest   int
	overtaken int // arrived after a later one: a Skald receiver drops these
	repeated  int
	refused   int // by the front, with its own error message
	limited   int // by the relay's rate limit, which is no fault of the front
}

// checkBurst measures whether the front, which holds the WebSocket connections, reorders or loses frames. It sends live
// messages back to back without acknowledgements or retries, as third-party Skald clients do.
func (d *doctor) checkBurst(ctx context.Context, p *connectedPair) check {
	r, err := d.burst(ctx, p)
	if err != nil {
		return failed("Read the log of functions/message.", "%s", terminal.SanitizeLine(err.Error()))
	}
	return r.check()
}

func (d *doctor) burst(ctx context.Context, p *connectedPair) (*burstResult, error) {
	sending, cancel := context.WithTimeout(ctx, max(d.timeout, minStepTimeout))
	defer cancel()
	for i := range burstSize {
		// The relay does not look into a ciphertext, so the number needs no encryption.
		m := &skaldpb.Message{Peer: p.clientKey[:], Live: true, Nonce: make([]byte, 12), Ciphertext: make([]byte, 64)}
		m.Ciphertext[0] = byte(i)
		if err := p.agent.Send(sending, &skaldpb.RelayFrame{Frame: &skaldpb.RelayFrame_Message{Message: m}}); err != nil {
			return nil, fmt.Errorf("failed to send message %d of %d: %w", i+1, burstSize, err)
		}
	}
	r := &burstResult{text: p.agent.Text()}
	return r, r.collect(ctx, d.timeout, p.agent, p.client)
}

// dialPlain opens an authenticated connection that does not ask for acknowledged delivery.
func (d *doctor) dialPlain(ctx context.Context, auth skald.AuthFunc) (*skald.Conn, error) {
	conn, err := skald.Dial(ctx, d.url.String(), skald.DialOptions{HTTPClient: d.client()})
	if err != nil {
		return nil, err
	}
	if _, err := conn.Authenticate(ctx, auth); err != nil {
		conn.Abort()
		return nil, err
	}
	return conn, nil
}

// collect reads both connections until each message is accounted for, or nothing has come for quiet.
func (r *burstResult) collect(ctx context.Context, quiet time.Duration, conns ...*skald.Conn) error {
	type reception struct {
		frame *skaldpb.RelayFrame
		err   error
	}
	var readers sync.WaitGroup
	defer readers.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	received := make(chan reception)
	for _, conn := range conns {
		readers.Go(func() {
			for ctx.Err() == nil {
				f, err := conn.Receive(ctx)
				select {
				case received <- reception{f, err}:
				case <-ctx.Done():
				}
			}
		})
	}
	for r.unaccounted() > 0 {
		select {
		case got := <-received:
			if err := r.count(got.frame, got.err); err != nil {
				return err
			}
		case <-time.After(quiet):
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// count takes what Receive has returned. An error ends the measurement.
func (r *burstResult) count(f *skaldpb.RelayFrame, err error) error {
	switch {
	case errors.Is(err, skald.ErrProtocol):
		r.refused++ // API Gateway's errors are JSON
	case err != nil:
		return fmt.Errorf("a connection has ended after %d of %d messages: %w", r.arrived, burstSize, err)
	case f.GetError().GetCode() == skald.CodeRateLimited:
		r.limited++
	case f.GetError() != nil:
		return fmt.Errorf("the relay has refused a message: %s: %s", f.GetError().GetCode(), f.GetError().GetMessage())
	case f.GetPeerOffline() != nil:
		return errors.New("the relay says that the receiver is offline, although it is connected")
	case f.GetMessage() != nil:
		body := f.GetMessage().GetCiphertext()
		if len(body) == 0 || body[0] >= burstSize {
			return errors.New("a message has arrived that was not sent")
		}
		r.arrive(int(body[0]))
	}
	return nil
}

func (r *burstResult) arrive(n int) {
	if r.seen[n] {
		r.repeated++
		return
	}
	if n < r.highest {
		r.overtaken++
	}
	r.seen[n] = true
	r.highest = max(r.highest, n)
	r.arrived++
}

func (r *burstResult) unaccounted() int { return burstSize - r.arrived - r.refused - r.limited }

// check turns the counts into a result. Reordering and loss are a warning on API Gateway, which promises neither order
// nor delivery. They are a failure on our own WebSocket server, or if no message has arrived.
func (r *burstResult) check() check {
	var faults []string
	for _, f := range []struct {
		n    int
		what string
	}{{r.overtaken, "out of order"}, {r.unaccounted(), "lost silently"}, {r.refused, "refused by the front"}, {r.repeated, "repeated"}} {
		if f.n > 0 {
			faults = append(faults, fmt.Sprintf("%d %s", f.n, f.what))
		}
	}
	detail := fmt.Sprintf("%d of %d unacknowledged messages arrived", r.arrived, burstSize)
	if r.limited > 0 {
		detail += fmt.Sprintf(" (the relay's rate limit refused %d)", r.limited)
	}
	if faults == nil {
		return passed("%s, once each and in order", detail)
	}
	detail += ": " + strings.Join(faults, ", ")
	switch {
	case !r.text:
		return failed(binaryFrontAdvice, "%s", detail)
	case r.arrived == 0:
		return failed("Read the log of functions/message. "+throttleAdvice, "%s", detail)
	case r.refused > 0:
		return check{Status: checkWarning, Detail: detail, Advice: gatewayAdvice + "\n" + throttleAdvice}
	}
	return check{Status: checkWarning, Detail: detail, Advice: gatewayAdvice}
}
