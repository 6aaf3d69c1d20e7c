package main

import (
	"context"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coder/websocket"

	"blindpost/internal/test/emulator/apigwtest"
	"blindpost/internal/test/util/transcript"
)

func TestRefusedPathIsExplained(t *testing.T) {
	s := startTrial(t)
	for address, want := range map[string]string{
		s.endpoint.origin + "/v1/ws":  "does not serve that path",
		s.endpoint.origin + "/chosen": "does not serve that path",
		s.relayURL() + "?p=/v1/pipe":  "carries no pipes",
		s.atFront("/prod"):            "No protocol has that path",
		s.atFront("/v1/aelos"):        "BLINDPOST_AELOS_SECRET_FILE",
	} {
		if _, _, err := websocket.Dial(s.ctx, address, nil); err == nil {
			t.Fatalf("Dial(%s) = nil, want a refusal", address)
		}
		s.prints(want, s.front.url())
	}
	if out := s.out.String(); strings.Contains(out, "chosen") {
		t.Errorf("the trace has a peer's path, want only fixed text:\n%s", out)
	}
}

func TestClientOfBinaryFramesIsSentToTheFront(t *testing.T) {
	s := startTrial(t)
	sender := s.challenged(s.relayURL(), websocket.MessageText)
	must(t, sender.Write(s.ctx, websocket.MessageBinary, []byte{1}))
	if _, _, err := sender.Read(s.ctx); websocket.CloseStatus(err) != websocket.StatusUnsupportedData {
		t.Errorf("Read() after a binary frame = %v, want the close code 1003", err)
	}
	s.prints("carries no binary frames", s.front.url())

	must(t, s.challenged(s.relayURL(), websocket.MessageText).CloseNow())
	s.prints("has not answered the challenge", s.front.url())
}

func TestOnlyAnUnansweredChallengeIsExplained(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out transcript.Log
		h := &hints{trace: newTrace(&out, nil), frontURL: func() string { return "FRONT" }}
		routes := h.watchRoutes(apigwtest.Config{Integration: func(context.Context, url.Values) error { return nil }})
		h.awaitAnswer("silent")
		h.awaitAnswer("answering")
		must(t, routes.Integration(t.Context(), url.Values{"MessageGroupId": {"answering"}}))
		time.Sleep(challengePatience)
		synctest.Wait()
		if got := strings.Count(out.String(), "FRONT"); got != 1 {
			t.Errorf("the trace has %d hints, want 1:\n%s", got, out.String())
		}
	})
}
