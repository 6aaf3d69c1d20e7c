package scenarios

import (
	"bytes"
	"errors"
	"syscall"
	"testing"
	"time"

	"blindpost/internal/test/bubble"
)

// A phone leaves a message unconfirmed and disconnects, while the relay cannot record that.
func TestPushOutlastsAFullDisk(t *testing.T) {
	for name, acks := range map[string]bool{"plain": false, "acknowledged delivery": true} {
		t.Run(name, func(t *testing.T) {
			var disk bubble.Disk
			inBubble(t, func(t *testing.T, w *world) {
				w.Loud = true
				w.Failing = true
				h, agent := w.namespaceWith(1)
				var phone *peer
				if acks {
					phone = h.phones[0].connectAcking().peer
				} else {
					phone = h.phones[0].connect()
				}
				agent.WantOnline(h.phones[0])
				phone.vanish()
				agent.post(h.phones[0], w.message(100))
				w.Settle()

				disk.Fail(syscall.ENOSPC)
				phone.Drop()
				w.Sleep(20 * time.Minute)
				disk.Recover()
				w.Sleep(time.Minute)
				if n := len(w.Pushes.Take()); n != 1 {
					t.Errorf("the phone got %d pushes, want 1", n)
				}
				agent.WantOffline(h.phones[0])
			}, disk.Install)
		})
	}
}

func TestJobThatFailsOnAWorkingDiskIsAbandoned(t *testing.T) {
	var disk bubble.Disk
	inBubble(t, func(t *testing.T, w *world) {
		w.Loud = true
		w.Failing = true
		_, agent := w.namespaceWith(0)
		disk.Fail(errors.New("a corrupt item"))
		agent.Drop()
		w.Sleep(20 * time.Second)
		disk.Recover()
		if log := w.Log.Bytes(); !bytes.Contains(log, []byte("job abandoned")) {
			t.Errorf("the log is %s, want an abandoned job", log)
		}
	}, disk.Install)
}
