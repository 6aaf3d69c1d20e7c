package costrun

import (
	"testing"
	"time"

	"blindpost/internal/test/util/shortform"
	sk "blindpost/shared/client/skald"
)

// The view keeps the limit per minute. Without the library's help, its refusals would fill the bucket in six minutes.
func TestAViewThatIgnoresItsQuotaIsNotShutOut(t *testing.T) {
	shortform.Skip(t)
	play(t, smallQuota, func(s *scene) {
		h := s.heedlessHousehold()
		phone := h.phones[0]
		s.stays("Run", func() error { return phone.Run(s.ctx) })
		s.must(phone.WaitConnected(s.ctx))
		reading := sk.Payload{Kind: sk.KindInboxUpdate}
		for range 60 * 55 {
			s.must(h.agent.Send(s.ctx, phone.Identity().PublicKey(), reading, true))
			s.must(phone.Send(s.ctx, reading, true))
			time.Sleep(time.Minute / 55)
		}
		s.wantNoOffender()
	})
}
