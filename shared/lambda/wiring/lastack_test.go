package wiring_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/internal/test/emulator/apigwtest"
	"blindpost/internal/test/emulator/inprocess"
	"blindpost/shared/client/skald"
)

// API Gateway may report a disconnect before the acknowledgement that was sent just before it. A phone that stops as
// soon as it has read a message must not ring for that message.
func TestReadMessageDoesNotRing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := openInBubble(t, inprocess.Options{})
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		read := make(chan struct{})
		agent, phone := pairPhone(ctx, t, h, skald.Config{OnEvent: func(_ context.Context, e skald.Event) {
			if _, ok := e.(skald.Message); ok {
				read <- struct{}{}
			}
		}})
		h.SetDispatch(apigwtest.Dispatch{Jitter: 50 * time.Millisecond, Refuse: -1})
		for range 20 {
			appOpen, closeApp := context.WithCancel(ctx)
			go phone.Run(appOpen)
			time.Sleep(time.Second)
			payload, err := agent.NewPayload("note", struct{}{})
			must(t, err)
			must(t, agent.Send(ctx, phone.Identity().PublicKey(), payload, false))
			<-read
			synctest.Wait()
			closeApp()
			time.Sleep(20 * time.Second)
		}
		if n := len(h.SNS.Pushes()); n != 0 {
			t.Errorf("%d of 20 messages that were read got a push, want none", n)
		}
	})
}
