package scenarios

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"blindpost/internal/test/bubble"
	"blindpost/shared/dialect/skald/skaldpb"
	"blindpost/shared/push"
)

// These are the relay's part of what a person hears. internal/app/webapp/test counts the sounds of the app's worker.

func lowUrgency(e *skaldpb.Entry) { e.Urgency = skaldpb.Urgency_URGENCY_LOW }

// wakeIDs returns the different ids of the wakes among some Web Pushes.
func (w *world) wakeIDs(pushes []bubble.SentPush) (ids []string) {
	w.T.Helper()
	for _, n := range pushes {
		if n.Kind != push.Wake {
			continue
		}
		var wake struct{ ID string }
		if err := json.Unmarshal(n.Payload, &wake); err != nil || wake.ID == "" {
			w.T.Fatalf("a wake is %s (%v), want JSON with an id", n.Payload, err)
		}
		if !slices.Contains(ids, wake.ID) {
			ids = append(ids, wake.ID)
		}
	}
	return ids
}

// sleepingBrowser returns an agent and its phone, which has a Web Push subscription and is offline.
func (w *world) sleepingBrowser() (*ackingPeer, *member) {
	w.Loud = true
	h, agent := w.ackingNamespace(1)
	phone := h.phones[0]
	phone.subscribe("push.example")
	app, _ := phone.connectBrowser()
	app.close()
	agent.WantOnline(phone)
	agent.WantOffline(phone)
	return agent, phone
}

func TestSounds_TheAttemptsOfOneWakeShareAnID(t *testing.T) {
	for name, size := range map[string]int{"small": 100, "too large for a push": 5000} {
		t.Run(name, func(t *testing.T) {
			web := &bubble.Provider{}
			web.Answer(stalls)
			inBubble(t, func(t *testing.T, w *world) {
				agent, phone := w.sleepingBrowser()
				for id := range uint64(2) {
					agent.exchange(agent.wrap(stored(phone, w.message(size), id+1, 0)), "ok")
					w.Sleep(20 * time.Minute)
				}
				if ids := w.wakeIDs(web.Take()); len(ids) != 2 {
					t.Errorf("the wakes of two messages have the ids %v, want one for each", ids)
				}
			}, recordingWeb(web))
		})
	}
}

// An alarm that is too large for a push repeats with wakes, although nothing new is stored.
func TestSounds_EachRepeatOfAnAlarmHasItsOwnID(t *testing.T) {
	web := &bubble.Provider{}
	inBubble(t, func(t *testing.T, w *world) {
		agent, phone := w.sleepingBrowser()
		a := newAlarm(1, time.Minute, w.message(5000), phone)
		a.RepeatSeconds = 60
		agent.setAlarm(a, "ok")
		w.Sleep(20 * time.Minute)
		if ids := w.wakeIDs(web.Take()); len(ids) != 11 {
			t.Errorf("the alarm's wakes have the ids %v, want 11", ids)
		}
	}, recordingWeb(web))
}

func TestSounds_NoWakeShortensTheLifeOfAnother(t *testing.T) {
	for name, ask := range map[string]func(*world, *ackingPeer, *member){
		"after an outage": func(w *world, agent *ackingPeer, phone *member) {
			w.Pushes.Answer(answers503)
			agent.store(phone, ttl(600))
			w.Sleep(2 * time.Minute)
		},
		"too large for a push": func(w *world, agent *ackingPeer, phone *member) {
			e := stored(phone, w.message(5000), 2, 0)
			e.TtlSeconds = 600
			agent.exchange(agent.wrap(e), "ok")
		},
		"after a restart": func(w *world, agent *ackingPeer, phone *member) {
			w.Pushes.Answer(answers503)
			e := stored(phone, w.message(5000), 2, 0)
			e.TtlSeconds = 600
			agent.exchange(agent.wrap(e), "ok")
			w.Pushes.Answer(nil)
			w.Restart()
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, w *world) {
				agent, phone := w.beginOutage(answers503)
				agent.store(phone, expendable)
				w.Sleep(3 * time.Minute)
				first := w.endOutage(8 * time.Minute)

				ask(w, agent, phone)
				w.Pushes.Answer(nil)
				w.Sleep(10 * time.Minute)
				wakes := slices.DeleteFunc(w.Pushes.Take(), func(n bubble.SentPush) bool { return n.Collapse != first.Collapse })
				if len(wakes) == 0 {
					t.Fatal("the question has caused no wake, want one")
				}
				for _, n := range wakes {
					if early := first.At.Add(first.TTL).Sub(n.At.Add(n.TTL)); early > time.Second {
						t.Errorf("a wake with the TTL %v ends %v before the one that it replaces", n.TTL, early)
					}
				}
			})
		})
	}
}

// takeOverWithAnOldPush returns when a push of low urgency has just replaced the wake of a newer message. That push has
// had nine unanswered attempts, so its own pause is two hours.
func (w *world) takeOverWithAnOldPush() {
	attempts := make(chan struct{}, 12)
	count := 0
	agent, phone := w.beginOutage(func(n push.Notification) error {
		if !n.LowUrgency {
			return answers503(n)
		}
		attempts <- struct{}{}
		count++
		if count <= 3 {
			return answers503(n)
		}
		return stalls(n)
	})
	agent.store(phone, lowUrgency)
	for range 11 {
		<-attempts
	}
	agent.store(phone, expendable)
	<-attempts
	w.Pushes.Take()
}

func TestSounds_AnOldPushPassesOnNeitherPauseNorCount(t *testing.T) {
	t.Run("pause", func(t *testing.T) {
		inBubble(t, func(_ *testing.T, w *world) {
			w.takeOverWithAnOldPush()
			w.endOutage(time.Minute)
		})
	})
	t.Run("count", func(t *testing.T) {
		inBubble(t, func(_ *testing.T, w *world) {
			w.takeOverWithAnOldPush()
			w.Pushes.Answer(stalls)
			w.Sleep(4 * time.Hour)
			w.endOutage(200 * time.Minute)
		})
	})
}

func TestSounds_AnUrgentPushAmongLowOnesRingsSoonAfterAnOutage(t *testing.T) {
	for seed := range uint64(5) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			inBubble(t, func(t *testing.T, w *world) {
				r := rand.New(rand.NewPCG(seed, 0))
				agent, phone := w.beginOutage(func(n push.Notification) error {
					if r.IntN(100) < 40 {
						return answers503(n)
					}
					return stalls(n)
				})
				for minute := 0; minute < 90; minute += 5 {
					agent.store(phone, lowUrgency)
					if minute == 80 {
						agent.store(phone, expendable)
					}
					w.Sleep(5 * time.Minute)
				}
				w.Pushes.Take()
				w.Pushes.Answer(nil)
				w.Sleep(15 * time.Minute)
				if got := w.Pushes.Take(); !slices.ContainsFunc(got, func(n bubble.SentPush) bool { return !n.LowUrgency }) {
					t.Errorf("the pushes within 15 minutes of the recovery are %v, want an urgent one", got)
				}
			})
		})
	}
}

func TestSounds_AWakeThatStartsOverHonoursRetryAfter(t *testing.T) {
	inBubble(t, func(t *testing.T, w *world) {
		const pause = 10 * time.Minute
		agent, phone := w.beginOutage(func(push.Notification) error {
			return &push.Failure{Cause: push.Unavailable, Provider: "Web Push", Reason: "status 429", After: pause}
		})
		agent.store(phone, expendable)
		agent.store(phone, expendable)
		w.Sleep(4 * time.Hour)
		got := w.Pushes.Take()
		var lastContent time.Time
		for _, n := range got {
			if n.Kind == push.Content {
				lastContent = n.At
			}
		}
		i := slices.IndexFunc(got, func(n bubble.SentPush) bool { return n.At.After(lastContent) })
		if i < 0 || got[i].At.Sub(lastContent) < pause {
			t.Errorf("the attempts are %v, want a wake at least %v after the last with content", got, pause)
		}
	})
}
