package doctor

import (
	"context"
	"errors"
	"fmt"
	"time"

	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/shared/client/skald"
	"blindpost/shared/dialect/skald/skaldpb"
)

const checkNameCleanup = "cleanup"

// codeForgotten is the relay's answer when it has deleted a namespace at its agent's request.
const codeForgotten = "forgotten"

// interruptedCleanup is how long the cleanup may take after Ctrl-C.
const interruptedCleanup = 3 * time.Second

// cleanUp has the relay delete what it keeps about the agents that the checks have made. It adds a
// line only if something is left.
func (d *doctor) cleanUp(ctx context.Context) {
	if d.admitted != nil {
		return
	}
	limit := d.timeout
	if ctx.Err() != nil {
		limit = min(limit, interruptedCleanup)
	}
	for _, agent := range d.found.agents {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), limit)
		err := d.forget(ctx, agent)
		cancel()
		if err == nil {
			continue
		}
		ns := agent.Namespace()
		advice := fmt.Sprintf("Its namespace expires automatically. To delete it now: `blindpost admin forget skald/%x`", ns[:])
		if d.found.unadmitted {
			advice = fmt.Sprintf("If skald/%x is listed as waiting for admission, ignore it.", ns[:])
		}
		d.note(check{
			Name: checkNameCleanup, Status: checkWarning, Advice: advice,
			Detail: "failed to delete this check's agent from the relay: " + terminal.SanitizeLine(err.Error()),
		})
	}
	d.found.agents = nil
}

// forget uses a new connection, as a check may have lost the first.
func (d *doctor) forget(ctx context.Context, agent *skald.Identity) error {
	conn, err := skald.Dial(ctx, d.url.String(), skald.DialOptions{HTTPClient: d.client()})
	if err != nil {
		return err
	}
	defer conn.Close()
	_, err = conn.Authenticate(ctx, func(nonce []byte) (*skaldpb.RelayFrame, error) {
		f, err := skald.AgentAuth(agent)(nonce)
		if err == nil {
			f.GetAuth().Forget = true
		}
		return f, err
	})
	refusal, refused := errors.AsType[*skald.RelayError](err)
	switch {
	case refused && refusal.Code == codeForgotten:
		return nil
	case err == nil, refused && d.found.unadmitted && refusal.Code == skald.CodeRateLimited:
		return errors.New("the relay does not support that request; it may be an older version")
	}
	return err
}
