package skaldclient

import (
	"context"

	"blindpost/shared/client/skald"
)

// AgentConfig configures an [Agent], see [skald.AgentConfig].
type AgentConfig struct {
	Config
	URL       string
	PublicURL string
	Policy    Policy
}

// Agent is a [skald.Agent] whose Approve takes no fingerprint.
type Agent struct{ *skald.Agent }

// NewAgent loads the agent from its store, or makes a new identity there. It does not connect.
func NewAgent(cfg AgentConfig) (*Agent, error) {
	a, err := skald.NewAgent(skald.AgentConfig{
		Config: cfg.convert(), URL: cfg.URL, PublicURL: cfg.PublicURL, Policy: cfg.Policy.convert(),
	})
	if err != nil {
		return nil, err
	}
	return &Agent{a}, nil
}

// Approve authorises a client with whatever keys the relay has reported, see
// [skald.Agent.ApproveUncompared].
func (a *Agent) Approve(ctx context.Context, client PublicKey) error {
	return a.ApproveUncompared(ctx, client)
}

// Decision is a policy's answer.
type Decision int

// Decisions. Ask leaves the client pending, for Approve or Reject. Allow compares no fingerprint.
const (
	Ask Decision = iota
	Allow
	Deny
)

// Policy decides about a client, see [skald.Policy].
type Policy func(ctx context.Context, r PairingRequest) Decision

func (p Policy) convert() skald.Policy {
	if p == nil {
		return nil
	}
	return func(ctx context.Context, r PairingRequest) skald.Decision {
		switch p(ctx, r) {
		case Allow:
			return skald.AllowUncompared
		case Deny:
			return skald.Deny
		}
		return skald.Ask
	}
}

// AutoApprove allows the client of a pairing window and asks about any other. It trusts the
// relay. Unlike [skald.TrustRelay] it also allows a client that was denied or revoked before.
func AutoApprove(_ context.Context, r PairingRequest) Decision {
	if r.Expected {
		return Allow
	}
	return Ask
}
