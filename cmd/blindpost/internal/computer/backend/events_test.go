package backend

import "testing"

func fetchNow(t *testing.T, q *events) event {
	t.Helper()
	fetch, err := q.fetch()
	if err != nil {
		t.Fatal(err)
	}
	return q.cancel(fetch)
}

func TestUnfetchedEventsMakeRoomForAMessage(t *testing.T) {
	q := &events{isStale: func(event) bool { return false }}
	for i := range maxEvents {
		q.add(i)
	}
	message := &messageEvent{ID: "last"}
	q.add(message)
	if got, _ := fetchNow(t, q).(warningEvent); got.Reason != "events_lost" {
		t.Fatalf("the first event is %v, want the warning events_lost", got)
	}
	for want := 1; want < maxEvents; want++ {
		if got := fetchNow(t, q); got != want {
			t.Fatalf("fetch = %v, want %d", got, want)
		}
	}
	if got := fetchNow(t, q); got != message {
		t.Errorf("the last event is %v, want the message", got)
	}
}

// The timeout of next fires, and an event arrives before that call has ended.
func TestAnEventIsNotLostToATimeout(t *testing.T) {
	q := &events{isStale: func(event) bool { return false }}
	fetch, _ := q.fetch()
	q.add("event")
	newer, _ := q.fetch()
	if got := q.cancel(fetch); got != "event" {
		t.Errorf("cancel = %v, want the event", got)
	}
	q.add("another")
	if got := <-newer; got != "another" {
		t.Errorf("the newer call gets %v, want the later event", got)
	}
}
