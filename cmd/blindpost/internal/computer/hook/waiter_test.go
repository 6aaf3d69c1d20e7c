package hook

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/computer/agents"
	"blindpost/internal/app/card"
	"blindpost/internal/app/inbox"
)

// scene scripts the user and the coding agent around one prompt. Its times are seconds after the prompt, and 0 means
// never. forced stands for `blindpost away`, and unknown for a system that cannot detect the user.
type scene struct {
	// current gives the hook the flags that install writes. Otherwise it has those of a release.
	current bool
	// lastInput is how long before the prompt the user gave input.
	lastInput                            int
	forced, unknown, headless, contested bool
	// key and secondKey reach the coding agent's terminal, and the user types elsewhere from typingFrom until typing.
	key, secondKey, typingFrom, typing int
	forcedAt, removed, ended, answer   int
	// The coding agent works until shown, and shows the prompt until decided. With neither, it does not tell.
	shown, decided int
	// relayBack is when a notice can leave.
	relayBack int

	start time.Time
}

// long is a lastInput of somebody who has surely left.
const long = 3600

func (s *scene) at(seconds int) time.Time { return s.start.Add(time.Duration(seconds) * time.Second) }
func (s *scene) past(seconds int) bool    { return seconds > 0 && !time.Now().Before(s.at(seconds)) }

func (s *scene) input() time.Time {
	last := s.at(-max(s.lastInput, 1))
	if key := s.Key(); !key.IsZero() {
		last = key
	}
	switch {
	case s.past(s.typing) && s.at(s.typing).After(last):
		return s.at(s.typing)
	case s.typing > 0 && !s.past(s.typing) && (s.typingFrom == 0 || s.past(s.typingFrom)):
		return time.Now()
	}
	return last
}

func (s *scene) Away(time.Duration) bool           { return s.forced || s.past(s.forcedAt) }
func (s *scene) Idle(d time.Duration) (bool, bool) { return time.Since(s.input()) >= d, !s.unknown }
func (s *scene) ActiveSince(t time.Time) bool      { return s.input().After(t) }
func (s *scene) Returned() bool                    { return s.past(s.secondKey) }
func (s *scene) SeesKeys() bool                    { return !s.unknown }
func (s *scene) Untouched() bool                   { return !s.unknown && s.Key().IsZero() }
func (s *scene) Ended() bool                       { return s.past(s.ended) }

func (s *scene) Key() time.Time {
	if !s.past(s.key) {
		return time.Time{}
	}
	return s.at(s.key)
}

func (s *scene) stage() agents.Stage {
	switch {
	case s.shown == 0 && s.decided == 0:
		return agents.Unknown
	case s.past(s.decided):
		return agents.Decided
	case s.shown > 0 && !s.past(s.shown):
		return agents.Pending
	}
	return agents.Shown
}

func (s *scene) waiter(p agents.Prompt) *waiter {
	s.start = time.Now()
	w := &waiter{
		prompt: &p, headless: s.headless, contested: s.contested, idle: 30 * time.Second,
		desk: s, stage: s.stage, removed: func() bool { return s.past(s.removed) },
	}
	if s.current {
		w.finishedAfter = installedFinishedAfter
		w.hold = true
	}
	return w
}

// play runs the scene and returns its log. "30 card, 40 taken" means that the card was sent after 30 seconds, and that
// the phone's answer decided the prompt after 40.
func (s *scene) play(p agents.Prompt) string {
	var log []string
	w := s.waiter(p)
	note := func(what any) { log = append(log, fmt.Sprintf("%.0f %v", time.Since(s.start).Seconds(), what)) }
	w.ring = func(ctx context.Context) error {
		var sent, answered <-chan time.Time
		if p.Card == nil {
			sent = time.After(time.Until(s.at(s.relayBack)))
		} else {
			note("card")
		}
		if s.answer > 0 {
			answered = time.After(time.Until(s.at(s.answer)))
		}
		select {
		case <-sent:
			note("notice")
		case <-answered:
			note(w.claimForAnswer())
		case <-ctx.Done():
			note("withdrawn")
		}
		return context.Cause(ctx)
	}
	if err := w.run(context.Background(), s.start.Add(installedWait)); errors.Is(err, errHandOver) {
		note("hands over")
	} else {
		note("ends")
	}
	return strings.Join(log, ", ")
}

var (
	dialog   = agents.Prompt{Card: &card.Card{}}
	blocking = agents.Prompt{Card: &card.Card{}, Blocking: true}
	notice   = agents.Prompt{}
	catchAll = agents.Prompt{CatchAll: true}
	turn     = agents.Prompt{EndOfTurn: true}
)

// never is a time beyond the end of each scene.
const never = 99999

func TestWhenThePhoneRings(t *testing.T) {
	for name, c := range map[string]struct {
		prompt agents.Prompt
		scene  scene
		want   string
	}{
		"answered at the desk":           {dialog, scene{key: 5, removed: 6}, "6 ends"},
		"a long command after a yes":     {dialog, scene{key: 5, decided: 5, removed: 600}, "5 ends"},
		"untouched":                      {dialog, scene{decided: never, answer: 3600}, "30 card, 3600 taken, 3600 ends"},
		"untouched, typing elsewhere":    {dialog, scene{typing: 999, decided: never, answer: 40}, "30 card, 40 taken, 40 ends"},
		"touched and left":               {dialog, scene{key: 20, decided: never, answer: 60}, "50 card, 60 passed, 60 ends"},
		"away":                           {dialog, scene{lastInput: 60, decided: never, answer: 9}, "0 card, 9 taken, 9 ends"},
		"away is said later":             {dialog, scene{forcedAt: 4, decided: never, answer: 9}, "4 card, 9 taken, 9 ends"},
		"headless":                       {dialog, scene{headless: true, unknown: true, answer: 9}, "0 card, 9 taken, 9 ends"},
		"no terminal":                    {dialog, scene{lastInput: long, unknown: true, answer: 40}, "30 card, 40 passed, 40 ends"},
		"no sign that it still waits":    {dialog, scene{forced: true, answer: 9}, "0 card, 9 passed, 9 ends"},
		"the terminal answers after all": {dialog, scene{lastInput: long, key: 9, decided: 9}, "0 card, 9 withdrawn, 9 ends"},
		"the agent ends":                 {dialog, scene{lastInput: long, ended: 7}, "0 card, 7 withdrawn, 7 ends"},
		"allowed before any dialog":      {dialog, scene{forced: true, shown: never, removed: 600}, "600 ends"},
		"beside a host":                  {dialog, scene{forced: true, contested: true, decided: never, answer: 9}, "1 card, 9 passed, 9 ends"},
		"watching a long turn":           {dialog, scene{current: true, lastInput: 100, key: 8, decided: 8}, "8 ends"},
		"long gone":                      {dialog, scene{current: true, lastInput: long, decided: 9}, "0 card, 9 withdrawn, 9 ends"},

		"blocking, at the desk":            {blocking, scene{}, "0 hands over"},
		"blocking, presence is not known":  {blocking, scene{current: true, lastInput: long, unknown: true}, "0 hands over"},
		"blocking until a key":             {blocking, scene{forced: true, key: 70}, "0 card, 70 withdrawn, 70 hands over"},
		"blocking in a headless run":       {blocking, scene{headless: true, key: 2, answer: 9}, "0 card, 9 taken, 9 ends"},
		"blocking, allowed by another":     {blocking, scene{forced: true, removed: 2}, "0 card, 2 withdrawn, 2 ends"},
		"held just after leaving":          {blocking, scene{current: true, answer: 99}, "30 card, 99 taken, 99 ends"},
		"held while the screen is locked":  {blocking, scene{current: true, typing: 2, forcedAt: 3, answer: 9}, "3 card, 9 taken, 9 ends"},
		"held until a key":                 {blocking, scene{current: true, key: 2}, "2 hands over"},
		"held, but working somewhere else": {blocking, scene{current: true, typing: 999}, "5 hands over"},

		"handed over, and untouched":   {notice, scene{}, "30 notice, 30 ends"},
		"handed over, and touched":     {notice, scene{key: 3}, "3 ends"},
		"touched, but still prompting": {notice, scene{key: 3, decided: 999}, "33 notice, 999 ends"},
		"a question beside the work":   {catchAll, scene{shown: never}, "30 notice, 30 ends"},

		"finished while away":             {turn, scene{lastInput: long}, "0 notice, 0 ends"},
		"finished, and seen":              {turn, scene{key: 10}, "10 ends"},
		"finished, and left later":        {turn, scene{typing: 100}, "130 notice, 130 ends"},
		"finished, with its own delay":    {turn, scene{current: true, lastInput: long}, "180 notice, 180 ends"},
		"finished, after away":            {turn, scene{current: true, forced: true}, "0 notice, 0 ends"},
		"finished, and read for a while":  {turn, scene{current: true, key: 150, secondKey: 151}, "151 ends"},
		"finished, and a focus event":     {turn, scene{current: true, key: 20}, "200 notice, 200 ends"},
		"sent back by another hook":       {turn, scene{current: true, forced: true, shown: never, removed: 40}, "40 ends"},
		"finished after the other hooks":  {turn, scene{current: true, forced: true, shown: 7}, "7 notice, 7 ends"},
		"finished, but busy for ever":     {turn, scene{current: true, forced: true, shown: never}, "600 notice, 600 ends"},
		"queued until the relay is back":  {turn, scene{current: true, relayBack: 900}, "900 notice, 900 ends"},
		"queued, and the user comes back": {turn, scene{current: true, relayBack: 900, typingFrom: 500, typing: 600}, "500 withdrawn, 500 ends"},
		"queued, and the work resumes":    {turn, scene{current: true, relayBack: 900, removed: 400}, "400 withdrawn, 400 ends"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				if got := c.scene.play(c.prompt); got != c.want {
					t.Errorf("the log of the waiter is %q, want %q", got, c.want)
				}
			})
		})
	}
}

// The user gives no input while a turn of up to two minutes runs, answers its prompt within 25 s, and reads its result
// for up to two minutes.
func TestAnHourAtTheDesk(t *testing.T) {
	ringsInAnHour := func(seed uint64, current bool) (rings int) {
		random := rand.New(rand.NewPCG(seed, 0))
		for elapsed := 0; elapsed < 3600; {
			work := 1 + random.IntN(120)
			reaction := 1 + random.IntN(25)
			reading := 1 + random.IntN(120)
			prompt := scene{current: current, lastInput: work, key: reaction, decided: reaction}
			end := scene{current: current, lastInput: work, key: reading, secondKey: reading + 1}
			log := prompt.play([]agents.Prompt{dialog, blocking}[random.IntN(2)]) + end.play(turn)
			rings += strings.Count(log, "card") + strings.Count(log, "notice")
			elapsed += work + reaction + reading
		}
		return rings
	}
	synctest.Test(t, func(t *testing.T) {
		for seed := range uint64(10) {
			if now, released := ringsInAnHour(seed, true), ringsInAnHour(seed, false); now > 0 || released == 0 {
				t.Errorf("with seed %d the phone rings %d times, and %d times with the flags of a release, want 0 and at least 1", seed, now, released)
			}
		}
	})
}

func TestALateAnswerIsNotPassedOn(t *testing.T) {
	for name, c := range map[string]struct {
		scene     scene
		withdrawn bool
		want      inbox.Outcome
	}{
		"in time":                {want: inbox.Taken},
		"the call has run":       {scene: scene{removed: 1}, want: inbox.Late},
		"the dialog has closed":  {scene: scene{decided: 1}, want: inbox.Late},
		"the agent has ended":    {scene: scene{ended: 1}, want: inbox.Late},
		"the card was withdrawn": {withdrawn: true, want: inbox.Late},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := blocking
			p.Answer = func(card.Response) agents.Output { return agents.Output{JSON: "allow"} }
			w := c.scene.waiter(p)
			w.settled.Store(c.withdrawn)
			var out bytes.Buffer
			d := &delivery{command: newCommand(cli.Env{Stdout: &out}), prompt: &p, claim: w.claimForAnswer}
			d.State = t.TempDir() + "/state"
			time.Sleep(time.Second)
			if got := d.deliver(t.Context(), card.Response{Yes: true}); got != c.want || (out.Len() == 0) != (got == inbox.Late) {
				t.Errorf("%s: the outcome is %s, and the agent is told %q, want an answer passed on only if it is in time, and otherwise the outcome late", name, got, &out)
			}
		})
	}
}
