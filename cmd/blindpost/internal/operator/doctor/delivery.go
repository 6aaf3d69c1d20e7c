//go:build !noaws

package doctor

import (
	"context"
	"errors"
	"fmt"
	"time"

	"blindpost/cmd/blindpost/internal/cli/driver"
	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/shared/client/skald"
)

// minStepTimeout is the minimum timeout of one step: on AWS the first call of a function
// takes seconds.
const minStepTimeout = 30 * time.Second

// deliveryCheck tests delivery between two throwaway identities: an agent, and a client that it
// pairs and then revokes.
type deliveryCheck struct {
	*doctor
	agent      *skald.Agent
	phone      *skald.Client
	heard, got *driver.Events
	agentRun   *driver.Run
	phoneRun   *driver.Run
}

// examineDelivery checks pairing, delivery and revocation end to end. It needs authentication.
func (d *doctor) examineDelivery(ctx context.Context) {
	w := &deliveryCheck{doctor: d, heard: driver.NewEvents(), got: driver.NewEvents()}
	defer func() {
		w.phoneRun.Stop()
		w.agentRun.Stop()
		d.cleanUp(ctx)
	}()
	broken := d.found.broken || d.noAuth || d.found.unadmitted
	untried := skipped(becauseOfAbove).because(errDeliveryUntried)
	if d.found.unadmitted && !d.found.broken {
		untried = skipped(errAdmissionClosed.Error()).because(errAdmissionClosed)
	}
	for _, step := range []struct {
		name, advice string
		run          func(context.Context) (string, error)
	}{
		{"pairing", "Read the logs of functions/message and functions/sweeper.", w.pair},
		{"stored", "Read the log of functions/message, and look at mailbox-cap and the quotas.", w.store},
		{"live", "Read the log of functions/message: is it allowed to post to connections?", w.live},
		{"revocation", "Read the log of functions/message: is it allowed to close connections?", w.revoke},
	} {
		c := untried
		if !broken {
			limit, cancel := context.WithTimeout(ctx, max(d.timeout, minStepTimeout))
			detail, err := step.run(limit)
			d.found.unanswered = err != nil && limit.Err() != nil
			cancel()
			c = check{Status: checkOK, Detail: detail}
			if err != nil {
				c = failed(step.advice, "%s", terminal.SanitizeLine(err.Error()))
				broken = true
			}
		}
		c.Name = step.name
		d.note(c)
	}
	reachability := untried
	burst := untried
	if !broken {
		w.agentRun.Stop()        // the burst's agent may have the same identity, and the two would replace each other
		if d.found.conn.Text() { // only API Gateway carries text
			large := d.checkLargeFrame(ctx, w.agent.Identity())
			large.Name = "large frame"
			d.note(large)
		}
		reachability, burst = d.checkFront(ctx)
	}
	reachability.Name = "reachability"
	d.note(reachability)
	burst.Name = "burst"
	d.note(burst)
}

func (w *deliveryCheck) config(events *driver.Events) skald.Config {
	return skald.Config{
		Store: &skald.MemoryStore{}, OnEvent: events.Take, Rand: w.rand,
		Dial: skald.DialOptions{HTTPClient: w.client()}, RequestTimeout: minStepTimeout,
	}
}

func (w *deliveryCheck) pair(ctx context.Context) (detail string, err error) {
	begin := w.now()
	id, err := w.newAgent()
	if err != nil {
		return "", err
	}
	config := w.config(w.heard)
	if err := config.Store.Save(skald.State{Role: skald.RoleAgent, Seed: id.Seed()}); err != nil {
		return "", err
	}
	if w.agent, err = skald.NewAgent(skald.AgentConfig{Config: config, URL: w.url.String()}); err != nil {
		return "", err
	}
	if w.phone, err = skald.NewClient(skald.ClientConfig{Config: w.config(w.got), URL: w.url.String()}); err != nil {
		return "", err
	}
	w.agentRun = driver.Start(w.agent.Run)
	if err := w.agent.WaitConnected(ctx); err != nil {
		return "", fmt.Errorf("the agent failed to connect: %w", err)
	}
	w.found.agents = append(w.found.agents, w.agent.Identity())
	window, err := w.agent.StartPairing(ctx, 0)
	if err != nil {
		return "", err
	}
	if err := w.phone.Pair(ctx, window.QR); err != nil {
		return "", err
	}
	key := w.phone.Identity().PublicKey()
	if _, err := driver.Await(ctx, w.heard, "the pairing request", func(r skald.PairingRequested) bool { return r.Peer.Key == key }); err != nil {
		return "", err
	}
	digits, _ := w.phone.Fingerprint()
	if err := w.agent.Approve(ctx, key, digits); err != nil {
		return "", err
	}
	return "a new agent paired a new client in " + span(w.now().Sub(begin)), nil
}

// storedMessages is how many messages wait for the client.
const storedMessages = 3

func (w *deliveryCheck) store(ctx context.Context) (string, error) {
	var receipts [storedMessages]*skald.Receipt
	for i := range receipts {
		p, err := w.agent.NewPayload(skald.KindNotification, map[string]any{"n": i})
		if err == nil {
			receipts[i], err = w.agent.Submit(ctx, w.phone.Identity().PublicKey(), p)
		}
		if err != nil {
			return "", fmt.Errorf("a message could not be sent: %w", err)
		}
	}
	for i, r := range receipts {
		if err := r.Wait(ctx); err != nil && !errors.Is(err, skald.ErrUnconfirmed) {
			return "", fmt.Errorf("message %d of %d was not accepted: %w", i+1, storedMessages, err)
		}
	}
	// A relay without acknowledged delivery does not confirm the messages, but it answers this request only after them.
	// Without this wait the client could connect first, and storage would not be tested.
	if _, err := w.agent.Presence(ctx); err != nil {
		return "", fmt.Errorf("the relay stopped responding after the messages: %w", err)
	}
	begin := w.now()
	w.phoneRun = driver.Start(w.phone.Run)
	for i := range storedMessages {
		m, err := driver.Await[skald.Message](ctx, w.got, fmt.Sprintf("message %d of %d", i+1, storedMessages), nil)
		if err != nil {
			return "", err
		}
		var body struct{ N int }
		if err := m.Payload.Decode(&body); err != nil || body.N != i {
			return "", fmt.Errorf("message %d arrived as number %d", body.N+1, i+1)
		}
	}
	return fmt.Sprintf("%d messages waited for the client and came in order, %s after it connected", storedMessages, span(w.now().Sub(begin))), nil
}

func (w *deliveryCheck) live(ctx context.Context) (string, error) {
	if err := w.phone.WaitConnected(ctx); err != nil {
		return "", err
	}
	begin := w.now()
	p, err := w.phone.NewPayload(skald.KindInboxRequest, nil)
	if err == nil {
		err = w.phone.Send(ctx, p, true)
	}
	if err == nil {
		_, err = driver.Await[skald.Message](ctx, w.heard, "the client's message", nil)
	}
	return "a message from the client to the agent took " + span(w.now().Sub(begin)), err
}

func (w *deliveryCheck) revoke(ctx context.Context) (string, error) {
	begin := w.now()
	if err := w.agent.Revoke(ctx, w.phone.Identity().PublicKey()); err != nil {
		return "", err
	}
	select {
	case <-w.phoneRun.Done:
	case <-ctx.Done():
		return "", errors.New("the revoked client is still connected, or still reconnecting")
	}
	if err := driver.RefusedWith(w.phoneRun.Err, skald.CodeUnauthorized); err != nil {
		return "", err
	}
	return "the client was disconnected and refused " + span(w.now().Sub(begin)) + " after its revocation", nil
}
