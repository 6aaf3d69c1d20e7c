package scenarios

import (
	"testing"

	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/gateway"
	"blindpost/shared/relay/admin"
)

// askToForget sends the member's Auth as an agent with forget, and returns the code of the answer.
func (m *member) askToForget(change func(*skaldpb.Auth)) string {
	p := m.dial()
	auth := m.AsAgent()
	auth.Forget = true
	change(auth)
	p.Login(m, auth)
	return p.want("AuthError").GetAuthError().GetCode()
}

// An Auth with Forget deletes the namespace of the key that signed it, unless that is suspended. A phone's own
// key names no namespace, so it is answered with "forgotten" and nothing is deleted.
func TestAnAgentDeletesItsOwnNamespaceOnly(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		h, agent := w.namespaceWith(1)
		phone := h.phones[0]
		request := admin.Request{ID: id(h)}
		agent.post(phone, w.message(50))
		unchanged := func(*skaldpb.Auth) {}
		want := func(what, got, code string, exists bool) {
			t.Helper()
			if _, err := w.operator().Show(t.Context(), request); got != code || (err == nil) != exists {
				t.Fatalf("forget by %s: the answer is %q and Show returns %v; want %q, and that the namespace exists: %t", what, got, err, code, exists)
			}
		}
		want("a phone", phone.askToForget(unchanged), "forgotten", true)
		want("a phone with the agent's key", phone.askToForget(func(a *skaldpb.Auth) { a.GetAgent().AgentEd25519Pub = h.agent.Pub }), "invalid_signature", true)

		_, err := w.operator().Suspend(t.Context(), request)
		w.must(err)
		agent.wantEnd(gateway.ClosePolicy)
		want("a suspended agent", h.agent.askToForget(unchanged), "rate_limited", true)
		_, err = w.operator().Resume(t.Context(), request)
		w.must(err)

		want("the agent", h.agent.askToForget(unchanged), "forgotten", false)
		want("the agent again", h.agent.askToForget(unchanged), "forgotten", false)
		phone.authenticate().wantRefusal("not_found")
	})
}
