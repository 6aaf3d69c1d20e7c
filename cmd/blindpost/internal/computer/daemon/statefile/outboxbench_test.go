//go:build unix

package statefile

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"blindpost/internal/app/card"
	"blindpost/internal/app/inbox"
	"blindpost/internal/app/inbox/inboxtest"
)

// BenchmarkQueue compares a queued notification in the last twentieth of an outbox with one in the first twentieth. The two
// take turns, so that a busy machine slows both. An outbox fills up in an outage, or while the relay refuses one phone.
func BenchmarkQueue(b *testing.B) {
	for _, tt := range []struct {
		name string
		note inbox.Notification
	}{
		{"100B", inbox.Notification{Body: strings.Repeat(".", 100)}},
		{"4kB", inbox.Notification{Body: strings.Repeat(".", 4000)}},
		{"40kB", inbox.Notification{Body: strings.Repeat(".", 40_000)}},
		{"picture", inbox.Notification{Body: strings.Repeat(".", 100), Picture: card.Picture{Type: "image/png", Data: strings.Repeat("A", 40_000)}}},
	} {
		for _, phones := range []int{1, 3, 10} {
			for _, cause := range []string{"outage", "refusal"} {
				b.Run(fmt.Sprintf("%s/phones=%d/%s", tt.name, phones, cause), func(b *testing.B) {
					compareQueueing(b, tt.note, phones, cause == "refusal")
				})
			}
		}
	}
}

func compareQueueing(b *testing.B, n inbox.Notification, phones int, isConnected bool) {
	capacity := min(inbox.MaxQueued, inbox.MaxQueuedBytes/n.WithoutPicture().Size())
	measured := capacity / 20
	var inEmpty, inFull time.Duration
	for b.Loop() {
		empty, stopEmpty := startOutbox(b, n, 0, phones, isConnected)
		full, stopFull := startOutbox(b, n, capacity-measured-1, phones, isConnected)
		for range measured {
			inEmpty += timeQueue(b, empty, n)
			inFull += timeQueue(b, full, n)
		}
		if got := full.Outbox().Waiting; got != capacity {
			b.Fatalf("%d notifications wait, want %d", got, capacity)
		}
		stopEmpty()
		stopFull()
	}
	b.ReportMetric(0, "ns/op") // most of it is the filling
	b.ReportMetric(float64(inEmpty.Microseconds())/float64(b.N*measured), "µs/empty")
	b.ReportMetric(float64(inFull.Microseconds())/float64(b.N*measured), "µs/full")
	b.ReportMetric(inFull.Seconds()/inEmpty.Seconds(), "full/empty")
}

// BenchmarkQueueSources compares a full outbox of 1,000 sources with one of a single source. Each new notification evicts
// one of low priority, so the outbox weighs its sources each time.
func BenchmarkQueueSources(b *testing.B) {
	const measured = 90 // together they weigh less than a single one of low priority
	var took [2]time.Duration
	for b.Loop() {
		var outboxes [2]*inbox.Service
		var stops [2]func()
		for k, sources := range []int{1, inbox.MaxQueued} {
			outboxes[k], stops[k] = startOutbox(b, inbox.Notification{}, 0, 2, false)
			outboxes[k].Update(func(m *inbox.Machine, now time.Time) {
				for i := range inbox.MaxQueued - 1 {
					n := inbox.Notification{Source: fmt.Sprint(i % sources), Title: "Motion at the gate", Priority: inbox.PriorityLow}
					if _, err := m.Notify(now, time.Time{}, n, inbox.Options{Queue: true}); err != nil {
						b.Fatal(err)
					}
				}
			})
			awaitJobs(outboxes[k])
		}
		for range measured {
			for k, s := range outboxes {
				took[k] += timeQueue(b, s, inbox.Notification{Source: "0", Title: "Motion at the gate", Priority: inbox.PriorityHigh})
			}
		}
		stops[0]()
		stops[1]()
	}
	b.ReportMetric(0, "ns/op") // most of it is the filling
	b.ReportMetric(float64(took[0].Microseconds())/float64(b.N*measured), "µs/one")
	b.ReportMetric(float64(took[1].Microseconds())/float64(b.N*measured), "µs/thousand")
	b.ReportMetric(took[1].Seconds()/took[0].Seconds(), "thousand/one")
}

// timeQueue includes what the background process asks the inbox around each call, and the jobs that the call leaves.
func timeQueue(b *testing.B, s *inbox.Service, n inbox.Notification) time.Duration {
	began := time.Now()
	if isDurable, err := s.Queue(b.Context(), n, inbox.Options{}); !isDurable {
		b.Fatalf("Queue = false, %v, want true", err)
	}
	s.Outlook(nil)
	for range 4 {
		s.Outbox()
	}
	awaitJobs(s)
	return time.Since(began)
}

func awaitJobs(s *inbox.Service) {
	done := make(chan struct{})
	s.AfterSending(func() { close(done) })
	<-done
}

// startOutbox returns a running inbox with a file in which count copies of n wait, and one more.
func startOutbox(b *testing.B, n inbox.Notification, count, phones int, isConnected bool) (_ *inbox.Service, stop func()) {
	file, _, err := OpenOutbox(filepath.Join(b.TempDir(), "ask.json.outbox"))
	if err != nil {
		b.Fatal(err)
	}
	relay := refusingFirstPhone{}
	features := map[inbox.Key][]string{}
	for i := range phones {
		key := inbox.Key{byte(i + 1)}
		relay.phones = append(relay.phones, key)
		features[key] = inboxtest.NoteFeatures
	}
	s := inbox.NewService(inbox.Config{}, relay)
	s.Remember(features, nil)
	s.Keep(file.Saved, file.Write)
	s.Update(func(m *inbox.Machine, now time.Time) {
		queue := func() {
			if _, err := m.Notify(now, time.Time{}, n, inbox.Options{Queue: true}); err != nil {
				b.Fatal(err)
			}
		}
		for range count {
			queue()
		}
		if isConnected {
			m.Connected(now, inbox.Link{MessageLimit: 1 << 20})
			offerAll(m, now, relay)
		}
		queue() // so that the service saves it all before the measurement
	})
	ctx, cancel := context.WithCancel(b.Context())
	var running sync.WaitGroup
	running.Go(func() { s.Run(ctx) })
	awaitJobs(s)
	return s, func() {
		cancel()
		running.Wait()
	}
}

// offerAll lets the relay answer for the whole backlog, in batches that have left during the last hour.
func offerAll(m *inbox.Machine, now time.Time, relay refusingFirstPhone) {
	for at := now.Add(-time.Hour); at.Before(now); at = at.Add(20 * time.Second) {
		for _, msg := range m.Step(at).Send {
			m.Stored(at, msg, relay.result(msg))
		}
	}
}

// refusingFirstPhone is a transport whose relay stores the messages for all other phones.
type refusingFirstPhone struct {
	inbox.Transport
	phones []inbox.Key
}

func (r refusingFirstPhone) Phones() []inbox.Key         { return r.phones }
func (refusingFirstPhone) Prepare(context.Context) error { return nil }
func (refusingFirstPhone) SetBusy(bool)                  {}
func (refusingFirstPhone) Gather() func()                { return func() {} }

func (r refusingFirstPhone) Submit(_ context.Context, m *inbox.Message) func() inbox.Result {
	return func() inbox.Result { return r.result(m) }
}

func (r refusingFirstPhone) result(m *inbox.Message) inbox.Result {
	if m.To == r.phones[0] {
		return inbox.Result{Err: errors.New("not_found"), NotFound: true}
	}
	return inbox.Result{}
}
