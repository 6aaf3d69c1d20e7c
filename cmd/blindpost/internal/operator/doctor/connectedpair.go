//go:build !noaws

package doctor

import (
	"context"
	"fmt"

	"blindpost/cmd/blindpost/internal/cli/driver"
	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/shared/client/skald"
)

// connectedPair is a Skald agent and its client, on connections that resend nothing. The reachability and burst checks
// share one pair, because the relay limits how many connections an address may open in a minute.
type connectedPair struct {
	agent, client   *skald.Conn
	clientKey       skald.PublicKey
	hasClientStates bool // the relay knows that command
}

// checkFront runs the two checks that need a connectedPair.
func (d *doctor) checkFront(ctx context.Context) (reachability, burst check) {
	setup, cancel := context.WithTimeout(ctx, max(d.timeout, minStepTimeout))
	defer cancel()
	p, err := d.connectPair(setup)
	if err != nil {
		reachability = skipped("the burst below has no connection").because(errEarlierFailure)
		return reachability, failed("Read the log of functions/message.", "%s", terminal.SanitizeLine(err.Error()))
	}
	defer p.client.Close()
	defer p.agent.Close()
	asking, cancel := context.WithTimeout(ctx, max(d.timeout, minStepTimeout))
	defer cancel()
	reachability = p.checkReachability(asking)
	if reachability.Status == checkFailed {
		return reachability, skipped(becauseOfAbove).because(errEarlierFailure)
	}
	return reachability, d.checkBurst(ctx, p)
}

func (d *doctor) connectPair(ctx context.Context) (*connectedPair, error) {
	w := &deliveryCheck{doctor: d, heard: driver.NewEvents(), got: driver.NewEvents()}
	_, err := w.pair(ctx)
	w.agentRun.Stop()
	if err != nil {
		return nil, fmt.Errorf("failed to pair for the burst: %w", err)
	}
	agent := w.agent.Identity()
	p := &connectedPair{clientKey: w.phone.Identity().PublicKey()}
	p.client, err = d.dialPlain(ctx, skald.ClientAuth(w.phone.Identity(), agent.Namespace(), "", skald.PlatformAndroid))
	if err != nil {
		return nil, fmt.Errorf("failed to connect the receiver: %w", err)
	}
	p.agent, err = skald.Dial(ctx, d.url.String(), skald.DialOptions{HTTPClient: d.client()})
	if err != nil {
		p.client.Abort()
		return nil, fmt.Errorf("failed to connect the sender: %w", err)
	}
	if err := p.authenticateAgent(ctx, agent); err != nil {
		p.client.Abort()
		p.agent.Abort()
		return nil, fmt.Errorf("failed to authenticate the sender: %w", err)
	}
	return p, nil
}

// authenticateAgent negotiates the command ClientStates. Conn.Authenticate would not say whether the relay has it.
func (p *connectedPair) authenticateAgent(ctx context.Context, id *skald.Identity) error {
	challenge, err := p.agent.Receive(ctx)
	if err != nil {
		return err
	}
	auth, err := skald.AgentAuth(id)(challenge.GetChallenge().GetNonce())
	if err != nil {
		return err
	}
	auth.GetAuth().Acks = true
	auth.GetAuth().ClientStates = true
	if err := p.agent.Send(ctx, auth); err != nil {
		return err
	}
	answer, err := p.agent.Receive(ctx)
	if err != nil {
		return err
	}
	if answer.GetAuthOk() == nil {
		return &skald.RelayError{Code: answer.GetAuthError().GetCode(), Message: answer.GetAuthError().GetMessage()}
	}
	p.hasClientStates = answer.GetAuthOk().GetClientStates()
	return nil
}
