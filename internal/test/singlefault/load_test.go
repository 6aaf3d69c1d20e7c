//go:build aws

package singlefault

import (
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-lambda-go/events"

	"blindpost/internal/test/emulator/apigwtest"
	"blindpost/internal/test/emulator/inprocess"
	"blindpost/internal/test/emulator/sqstest"
	"blindpost/shared/client/skald"
)

// Consecutive invocations run in different processes, each of which counts a part of the messages.
func TestDefaultStackNeverRefusesASenderWithinItsLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCloud(t, inprocess.Options{OnInvoke: func(i *inprocess.Invocation) ([]byte, error) {
			time.Sleep(queueLag)
			return i.Run()
		}}, injection{})
		c.plain = true // so that each message is a frame
		h, _ := c.connectedHousehold()
		sent := 0
		send := func(n int, pause time.Duration) {
			for range n {
				c.must(h.computer.Send(c.ctx, h.phone.Identity().PublicKey(), h.payload(strconv.Itoa(sent)), true))
				sent++
				time.Sleep(pause)
			}
		}
		for range 5 {
			send(12, time.Second)
			time.Sleep(70 * time.Second)
			for range 3 {
				send(19, 0)
				time.Sleep(10 * time.Second)
			}
			time.Sleep(70 * time.Second)
		}
		if got := len(h.atPhone.all()); got != sent {
			t.Errorf("%d of %d live messages arrived", got, sent)
		}
	})
}

// A handshake crosses the queue twice, so these lags make it longer than the first attempt of a waiting command.
func TestDefaultStackAdmitsAWaitingCommandBehindABacklog(t *testing.T) {
	for _, lag := range []time.Duration{6 * time.Second, 13 * time.Second} {
		t.Run(lag.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var isLagging atomic.Bool
				c := startCloud(t, inprocess.Options{
					IdleLife: warm,
					OnQueue:  func(q *sqstest.Queue) { q.Concurrency = 100 }, // so that the lag is all that delays a frame
					OnInvoke: func(i *inprocess.Invocation) ([]byte, error) {
						if i.Trigger == inprocess.Queue && isLagging.Load() {
							time.Sleep(lag - waitedInQueue(t, i.Batch[len(i.Batch)-1]))
						}
						return i.Run()
					},
				}, injection{})
				h := c.pairedHousehold()
				h.stopComputer()
				c.settle()
				isLagging.Store(true)
				in, err := skald.NewInbox(skald.InboxConfig{AgentConfig: h.config, ConnectTimeout: 2 * time.Minute})
				c.must(err)
				c.connect(in.Run)
				c.must(in.Notify(c.ctx, skald.Notification{Title: "late"}))
			})
		})
	}
}

func waitedInQueue(t *testing.T, m events.SQSMessage) time.Duration {
	sent, err := strconv.ParseInt(m.Attributes["SentTimestamp"], 10, 64)
	if err != nil {
		t.Errorf("a message has no SentTimestamp: %v", err)
	}
	return time.Since(time.UnixMilli(sent))
}

// All connections break, and the disconnects are lost, as when Lambda throttles them. The first frame of each new
// connection then waits for the end of the old one, and that end needs an invocation too.
func TestDefaultStackOutlastsAStormWithoutDisconnects(t *testing.T) {
	const computers = 60
	synctest.Test(t, func(t *testing.T) {
		var isLosing atomic.Bool
		c := startCloud(t, inprocess.Options{
			IdleLife: warm, Env: []string{manyPeers},
			OnInvoke: func(i *inprocess.Invocation) ([]byte, error) {
				if i.Trigger == inprocess.DisconnectRoute && isLosing.Load() {
					return nil, errInjected
				}
				time.Sleep(4 * queueLag) // with the calls that receive and delete the batch, and its processor time
				return i.Run()
			},
		}, injection{})
		var all []*skald.Agent
		for n := range computers {
			config := c.peerConfig(byte(n), new(received))
			config.Backoff = skald.Backoff{Min: time.Second + time.Duration(n)*50*time.Millisecond, Max: time.Minute}
			computer, err := skald.NewAgent(skald.AgentConfig{Config: config, URL: c.skaldURL(), Policy: skald.TrustRelay})
			c.must(err)
			c.connect(computer.Run)
			all = append(all, computer)
		}
		c.settle()
		c.settle()

		isLosing.Store(true)
		c.api.(*apigwtest.Emulator).EndAll()
		began := time.Now()
		time.Sleep(time.Second / 2)
		for _, computer := range all {
			c.await("an answer", func() bool {
				_, err := computer.Presence(c.ctx)
				return err == nil
			})
		}
		waits := c.logged("timed out waiting for a replaced connection")
		t.Logf("all have had an answer after %v, and %d frames have waited in vain", time.Since(began), waits)
		if waits > computers/3 {
			t.Errorf("%d frames have waited in vain, want at most %d", waits, computers/3)
		}
	})
}
