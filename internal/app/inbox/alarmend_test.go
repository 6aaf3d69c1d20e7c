package inbox_test

import (
	"context"
	"encoding/json"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/internal/app/inbox"
	"blindpost/internal/app/inbox/inboxtest"
)

// oneAlarm is a transport whose relay keeps the alarm "nas".
type oneAlarm struct {
	accepting
	silence inbox.Silence
	stored  []*inbox.Message
}

func (a *oneAlarm) Submit(ctx context.Context, msg *inbox.Message) func() inbox.Result {
	a.stored = append(a.stored, msg)
	return a.accepting.Submit(ctx, msg)
}

func (a *oneAlarm) SetAlarm(_ context.Context, next inbox.NewAlarm) (inbox.Alarm, inbox.Report, error) {
	return inbox.Alarm{Name: "nas", Phones: next.Phones, Silence: a.silence}, inbox.Report{}, nil
}

func (*oneAlarm) CancelAlarm(context.Context, string) error { return nil }

func (*oneAlarm) PairedAt(inbox.Key) time.Time { return time.Time{} }

func (a *oneAlarm) Alarms(context.Context) ([]inbox.Alarm, error) {
	return []inbox.Alarm{{Name: "nas", Silence: a.silence}}, nil
}

// When an alarm has rung (it has a Silence), the next check-in tells the phones with a push, and cancelling it tells
// them without one. Cancelling an alarm that has not rung sends nothing.
func TestPhonesAreToldWhichAlarmIsOver(t *testing.T) {
	checkIn := func(ctx context.Context, s *inbox.Service) error {
		c := inbox.CheckIn{Name: "nas", Within: time.Hour, At: time.Now()}
		_, err := s.CheckIn(ctx, c, inbox.Options{Phones: []inbox.Key{{1}}})
		return err
	}
	cancel := func(ctx context.Context, s *inbox.Service) error { return s.CancelAlarm(ctx, "nas", inbox.Options{}) }
	rung := inbox.Silence{ID: 7, Length: time.Hour}
	for name, tt := range map[string]struct {
		call    func(context.Context, *inbox.Service) error
		silence inbox.Silence
		want    string
		urgency inbox.Urgency
	}{
		"back":                     {checkIn, rung, `"alarm":"nas","alarm_end":"back"`, inbox.UrgencyNormal},
		"cancelled":                {cancel, rung, `"alarm":"nas","alarm_end":"cancelled"`, inbox.UrgencyNone},
		"cancelled before it rang": {call: cancel},
	} {
		synctest.Test(t, func(t *testing.T) {
			transport := &oneAlarm{silence: tt.silence}
			s := inbox.NewService(inbox.Config{}, transport)
			go s.Run(t.Context())
			// The second phone cannot show alarms.
			hello := inboxtest.ConnectedWith([]string{"cards", "notes", "alarms"})
			s.Update(func(m *inbox.Machine, now time.Time) {
				m.Connected(now, inbox.Link{})
				m.Receive(now, inbox.Payload{From: inbox.Key{1}, Kind: hello.Kind, Time: now, Live: true, Body: must(json.Marshal(hello.Body))})
			})
			if err := tt.call(t.Context(), s); err != nil {
				t.Fatalf("%s: the call failed: %v", name, err)
			}
			if tt.want == "" && len(transport.stored) == 0 {
				return
			}
			if tt.want == "" || len(transport.stored) != 1 {
				t.Fatalf("%s: %d messages were sent, want one with %q, or none if that is empty", name, len(transport.stored), tt.want)
			}
			msg := transport.stored[0]
			body := string(must(json.Marshal(msg.Body)))
			if !strings.Contains(body, tt.want) || msg.Urgency != tt.urgency {
				t.Errorf("%s: the phone got %s with the urgency %v, want %q and %v", name, body, msg.Urgency, tt.want, tt.urgency)
			}
			if msg.Priority != inbox.PriorityHigh || strings.Contains(body, "priority") {
				t.Errorf("%s: the phone got %s with the hint %q, want high priority for the relay alone", name, body, msg.Priority)
			}
		})
	}
}

// The answer of oneAlarm has no Repeat, like that of a relay which ignores the field.
func TestARelayThatIgnoresRepeatsFailsTheCheckIn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := inbox.NewService(inbox.Config{}, new(oneAlarm))
		go s.Run(t.Context())
		hello := inboxtest.ConnectedWith([]string{"cards", "notes", "alarms", "alarms.repeat"})
		s.Update(func(m *inbox.Machine, now time.Time) {
			m.Connected(now, inbox.Link{})
			m.Receive(now, inbox.Payload{From: inbox.Key{1}, Kind: hello.Kind, Time: now, Live: true, Body: must(json.Marshal(hello.Body))})
		})
		c := inbox.CheckIn{Name: "nas", Within: time.Hour, Repeat: time.Minute, At: time.Now()}
		_, err := s.CheckIn(t.Context(), c, inbox.Options{Phones: []inbox.Key{{1}}})
		if err == nil || !strings.Contains(err.Error(), "upgrade the relay") {
			t.Errorf("CheckIn with Repeat = %v, want an error that says to upgrade the relay", err)
		}
	})
}
