package inbox

import (
	"encoding/json"
	"strconv"
	"strings"
	"testing"
	"time"

	"blindpost/internal/app/card"
)

func testPicture() card.Picture {
	return card.Picture{Type: "image/jpeg", Data: strings.Repeat("A", 62_000), Width: 4, Height: 3}
}

func machineWithPictures(now time.Time, runID string) *Machine {
	m := NewMachine(Config{Label: "desk", RunID: runID}, now)
	m.SetPhones([]Key{{1}})
	m.SetFeatures(Key{1}, usableFeatures)
	return m
}

func TestThePushOfAPictureHasItsText(t *testing.T) {
	for body, want := range map[string]string{"At the door": "At the door", "": "A picture"} {
		now := time.Now()
		m := machineWithPictures(now, "first")
		m.Connected(now, Link{Reports: true})
		m.Notify(now, time.Time{}, Notification{Body: body, Picture: testPicture()}, Options{})
		sent := m.Step(now).Send
		stored := sent[len(sent)-1]
		preview := stored.preview.Body.(sentNote)
		if !preview.HasPicture {
			t.Errorf("the preview is %.200s, want one with has_picture", encode(preview))
		}
		if stored.Body.(sentNote).Picture != testPicture() || preview.Body != want || len(encode(preview)) > maxPushed {
			t.Errorf("the push has %.200s, want the body %q within %d bytes, and the picture in the stored message", encode(preview), want, maxPushed)
		}
	}
}

func TestAFullOutboxDropsOldPicturesAndNoText(t *testing.T) {
	now := time.Now()
	m := machineWithPictures(now, "first")
	queue := func(n Notification) *Call {
		c, err := m.Notify(now, time.Time{}, n, Options{Queue: true})
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	text := Notification{Body: strings.Repeat("x", 62_000), Priority: PriorityLow}
	for range 64 { // three more of this size fit
		queue(text)
	}
	var disk Snapshot
	for i := range 5 {
		disk = m.Snapshot(now)
		queue(Notification{Body: strconv.Itoa(i), Priority: PriorityHigh, Picture: testPicture()})
	}
	queue(text)

	// The next process reads the last changes from the journal.
	change, _ := disk.ChangeTo(m.Snapshot(now))
	var read Change
	if err := json.Unmarshal(encode(change), &read); err != nil {
		t.Fatal(err)
	}
	m = machineWithPictures(now, "second")
	m.Restore(now, disk.Apply(read))
	for i, c := range m.queued()[64:69] {
		want := Notification{Body: strconv.Itoa(i), Priority: PriorityHigh, Picture: testPicture()}
		if i < 3 {
			want = want.WithoutPicture()
		}
		if c.note.Notification != want {
			t.Errorf("notification %d is %.100s, want %.100s", i, encode(c.note.Notification), encode(want))
		}
	}

	queue(text)
	queue(text)
	last := queue(Notification{Priority: PriorityHigh, Picture: testPicture()})
	if last.note.Body != PictureLeftOutText || len(last.Warnings) != 1 {
		t.Errorf("among texts alone a picture becomes %.50q, with the warnings %v", last.note.Body, last.Warnings)
	}
	if status := m.Outbox(now); status.Waiting != 73 || status.Lost.Count != 0 {
		t.Errorf("the outbox is %+v, want 73 waiting and none lost", status)
	}
}
