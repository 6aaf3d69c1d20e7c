package wake

import (
	"context"
	"flag"
	"fmt"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"blindpost/internal/test/emulator/pushtest"
	"blindpost/internal/test/rig"
	"blindpost/shared/client/skald"
	"blindpost/shared/push"
	"blindpost/shared/push/apns"
	"blindpost/shared/standalone"
)

var measure = flag.Bool("wakes", false, "measure wakes a second, for twelve seconds")

// TestWakesPerSecond measures how many pushes a second the relay sends to a mock APNs that takes 100
// ms to answer, and the peak heap size. 100 agents offer 1,500 messages a second in total. Agents,
// relay and mock share this process.
func TestWakesPerSecond(t *testing.T) {
	if !*measure {
		t.Skip("make bench measures it")
	}
	const agents, rate, latency = 100, 1500, 100 * time.Millisecond
	text, public, err := pushtest.APNsKey()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(err)
	apple, err := pushtest.NewAPNs(public, nil)
	must(err)
	defer apple.Close()
	var taken atomic.Int64
	var most uint64
	apple.Inject(func() pushtest.Fault { taken.Add(1); return pushtest.Fault{Delay: latency} })
	key, err := apns.ReadKey(text)
	must(err)
	sender, err := apns.New(apns.Options{
		Key: key, KeyID: apple.KeyID, TeamID: apple.TeamID, Topic: apple.Topic, URLs: [2]string{apple.URL(), apple.URL()}, RootCAs: apple.Roots(),
	})
	must(err)
	limits := rig.OpenLimits()
	limits.Relay.MessagesPerMinute = 0
	limits.Relay.MailboxCap = 0
	limits.Relay.WakeInterval = 0
	limits.Relay.ConnectionsPerIP = 0
	r := rig.InProcess(t, standalone.Config{Limits: limits, Pusher: push.ByPlatform{push.IOS: sender}})
	var senders []*pairedAgent // an agent's frames are handled one after another
	for range agents {
		token := fmt.Sprintf("%064x", len(senders)+1)
		apple.Install(token)
		senders = append(senders, newPairedAgent(t, r, phone{skald.PlatformIOS, token}))
	}
	apple.Forget()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	for _, h := range senders {
		payload, err := h.agent.NewPayload(skald.KindNotification, map[string]string{"title": "x", "body": strings.Repeat("b", 5000)})
		must(err)
		go func() {
			tick := time.NewTicker(time.Second * agents / rate)
			defer tick.Stop()
			for ctx.Err() == nil && h.agent.Send(ctx, h.phones[0], payload, false) == nil {
				<-tick.C
			}
		}()
	}
	time.Sleep(2 * time.Second)
	before := taken.Load()
	begin := time.Now()
	for range 100 {
		time.Sleep(100 * time.Millisecond)
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		most = max(most, m.HeapInuse)
	}
	perSecond := float64(taken.Load()-before) / time.Since(begin).Seconds()
	mib := most >> 20
	t.Logf("%.0f wakes/s (goal: 1,000) at %v of latency of the provider, %d MiB (goal: 256) of heap for agent, relay and provider, %d processors",
		perSecond, latency, mib, runtime.GOMAXPROCS(0))
	if perSecond < 1000 || mib > 256 {
		t.Error("want at least 1,000 wakes/s and at most 256 MiB")
	}
	if conns := apple.Conns(); conns > 3 {
		t.Errorf("%d connections to the provider, want at most 3", conns)
	}
}
