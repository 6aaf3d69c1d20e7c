//go:build !noaws

package doctor

import (
	"context"
	"errors"
	"slices"

	"blindpost/shared/client/skald"
	"blindpost/shared/dialect/skald/skaldpb"
)

const reachabilityAdvice = "On AWS, functions/message calls GetConnection for this. Its role needs execute-api:ManageConnections " +
	"for the method GET, and its log has the error. Without that call, a phone that has lost its network gets no push."

// checkReachability verifies that the relay can ask its front, normally API Gateway, whether a client is connected. It
// triggers that call through the relay, because the operator's credentials would say nothing about the function's role.
func (p *connectedPair) checkReachability(ctx context.Context) check {
	if !p.hasClientStates {
		return skipped("the relay is too old to report the states of clients")
	}
	states, err := requestClientStates(ctx, p.agent, 1)
	if errors.Is(err, skald.ErrProtocol) { // API Gateway may refuse any one frame
		states, err = requestClientStates(ctx, p.agent, 2)
	}
	if err != nil {
		return failed(reachabilityAdvice, "the relay cannot tell whether a client is connected: %s", plainError(err))
	}
	if !slices.ContainsFunc(states.GetClients(), (*skaldpb.ClientState).GetOnline) {
		return failed(reachabilityAdvice, "the relay reports a connected client as offline")
	}
	return passed("the front confirms that a client is connected")
}

func requestClientStates(ctx context.Context, conn *skald.Conn, number uint64) (*skaldpb.ClientStates, error) {
	command := &skaldpb.Entry{Frame: &skaldpb.RelayFrame{ClientStates: &skaldpb.ClientStates{}}}
	envelope := &skaldpb.Envelope{Number: number, Entries: []*skaldpb.Entry{command}}
	if err := conn.Send(ctx, &skaldpb.RelayFrame{Envelope: envelope}); err != nil {
		return nil, err
	}
	for {
		answer, err := conn.Receive(ctx)
		if err != nil {
			return nil, err
		}
		results := answer.GetResults().GetResults()
		if len(results) > 0 {
			answer = results[0].GetAnswer()
		}
		if refusal := answer.GetError(); refusal != nil {
			return nil, &skald.RelayError{Code: refusal.GetCode(), Message: refusal.GetMessage()}
		}
		if len(results) > 0 {
			return answer.GetClientStates(), nil
		}
	}
}
