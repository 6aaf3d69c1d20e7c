package inbox_test

import (
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/internal/app/inbox"
)

// If the disk is full when a queued notification is sent, the saved outbox still lists it (a stale backlog). The service
// must retry the save by itself, or a restart would send the notification again.
func TestABacklogThatWasSentLeavesTheDiskOnceThereIsRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var isFull, isOnDisk atomic.Bool
		s := inbox.NewService(inbox.Config{}, &accepting{})
		go s.Run(t.Context())
		s.Keep(inbox.Snapshot{}, func(next inbox.Snapshot) error {
			if isFull.Load() {
				return errors.New("no space left on device")
			}
			isOnDisk.Store(next.HasWork())
			return nil
		})
		must(s.Queue(t.Context(), inbox.Notification{Body: "text"}, inbox.Options{}))
		isFull.Store(true)
		s.Update(func(m *inbox.Machine, now time.Time) { m.Connected(now, inbox.Link{}) })
		time.Sleep(time.Hour)
		if s.Outbox().Waiting != 0 || !s.HasStaleBacklog() {
			t.Fatalf("the outbox is %+v, and stale: %v, want nothing waiting and a stale backlog", s.Outbox(), s.HasStaleBacklog())
		}
		isFull.Store(false)
		time.Sleep(time.Minute)
		if isOnDisk.Load() || s.HasStaleBacklog() {
			t.Error("the backlog is still on the disk")
		}
	})
}
