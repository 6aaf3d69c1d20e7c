package main

import (
	"context"
	"errors"
	"io"
	"strings"
	"sync"
	"testing"

	"google.golang.org/protobuf/proto"

	"blindpost/internal/test/util/transcript"
	"blindpost/shared/client/skald"
	"blindpost/shared/dialect/skald/skaldpb"
)

func TestOnlyKnownCodesAreShown(t *testing.T) {
	for want, frame := range map[string]*skaldpb.RelayFrame{
		"auth_error pairing_closed": {Frame: &skaldpb.RelayFrame_AuthError{AuthError: &skaldpb.AuthError{Code: "pairing_closed", Message: "text"}}},
		"auth_error":                {Frame: &skaldpb.RelayFrame_AuthError{AuthError: &skaldpb.AuthError{Code: "chosen by a peer"}}},
		"error queue_full":          {Frame: &skaldpb.RelayFrame_Error{Error: &skaldpb.Error{Code: "queue_full"}}},
	} {
		data, err := proto.Marshal(frame)
		if got := describeBinaryFrame(data); err != nil || got != want {
			t.Errorf("describeBinaryFrame(%v) = %q (%v), want %q", frame, got, err, want)
		}
	}
}

func TestOnlyAPendingPhoneIsCalledWaiting(t *testing.T) {
	for name, address := range map[string]func(*server) string{
		"API Gateway":  (*server).relayURL,
		"binary front": func(s *server) string { return s.front.url() },
	} {
		t.Run(name, func(t *testing.T) {
			check := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			var out transcript.Log
			s, err := newServer(t.Context(), options{environ: []string{"BLINDPOST_TRY_LISTEN=" + anyPort}, stdout: &out, stderr: io.Discard})
			check(err)
			defer s.close()
			var peers sync.WaitGroup
			defer peers.Wait()
			ctx, cancel := context.WithTimeout(t.Context(), stepTimeout)
			defer cancel()
			count := func(text string) int {
				return strings.Count(strings.Join(strings.Fields(unwrap(out.String())), " "), text)
			}

			// Without a policy the computer leaves the decision to its user.
			computer, err := skald.NewAgent(skald.AgentConfig{URL: address(s), Store: &skald.MemoryStore{}})
			check(err)
			phone, err := skald.NewClient(skald.ClientConfig{Store: &skald.MemoryStore{}})
			check(err)
			peers.Go(func() { _ = computer.Run(ctx) })
			check(computer.WaitConnected(ctx))
			window, err := computer.StartPairing(ctx, stepTimeout)
			check(err)
			check(phone.Pair(ctx, window.QR))
			ended := make(chan error, 1)
			peers.Go(func() { ended <- phone.Run(ctx) })
			check(await(ctx, "the row of a waiting phone", func() bool { return count("sent "+stillPairing) > 0 && len(computer.Peers()) > 0 }))

			key := phone.Identity().PublicKey()
			check(computer.ApproveUncompared(ctx, key))
			check(phone.WaitConnected(ctx))
			check(s.settle(ctx, stepQuiet))
			waiting := count(stillPairing)
			refused := count(unauthorized)
			check(computer.Revoke(ctx, key))
			if err := <-ended; !errors.Is(err, skald.ErrRevoked) {
				t.Fatalf("Run() of the phone = %v, want ErrRevoked", err)
			}
			check(await(ctx, "the row of a revoked phone", func() bool { return count(unauthorized) > refused }))
			if count(stillPairing) != waiting {
				t.Errorf("the trace calls a revoked phone waiting:\n%s", out.String())
			}
		})
	}
}
