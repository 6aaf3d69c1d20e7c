package wiring_test

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coder/websocket"

	"blindpost/internal/test/emulator/inprocess"
	"blindpost/internal/test/skald/rawpeer"
	"blindpost/internal/test/util/transcript"
	"blindpost/shared/dialect/skald"
	"blindpost/shared/lambda/wiring"
	"blindpost/shared/relay/admin"
	"blindpost/shared/relay/core"
	"blindpost/shared/table"
	"blindpost/shared/table/mem"
)

// fleet is a stack on fake time, and its host's `blindpost admin --aws`.
type fleet struct {
	*stack
	admin *admin.Admin
}

func openFleet(t *testing.T, env ...string) fleet {
	var sweeper atomic.Pointer[inprocess.Process]
	log := &transcript.Log{}
	h := openInBubble(t, inprocess.Options{
		Env: env, Log: slog.New(slog.NewJSONHandler(log, nil)),
		OnStart: func(p *inprocess.Process, _ *wiring.Backend) {
			if p.Function == wiring.Sweeper {
				sweeper.CompareAndSwap(nil, p)
			}
		},
	})
	h.log = log
	must(t, h.Sweep())
	app := sweeper.Load().App
	relay, err := app.Relay(t.Context())
	must(t, err)
	return fleet{h, admin.New(admin.Options{Core: relay, Snapshot: h.Table.(*mem.Table).Scan, CoreOver: app.RelayOver})}
}

// poll returns the only row of `admin list`.
func (f fleet) poll() admin.Group {
	f.t.Helper()
	time.Sleep(time.Second)
	scanned, err := f.admin.Scanned(f.t.Context())
	must(f.t, err)
	all, err := scanned.List(f.t.Context())
	if err != nil || len(all) != 1 {
		f.t.Fatalf("List = %+v, %v, want one group", all, err)
	}
	return all[0]
}

// exceedQuota sends messages beyond a daily quota until the relay has closed the connection.
func (c *textPeer) exceedQuota(to *rawpeer.Identity) {
	var isClosed atomic.Bool
	go func() {
		defer isClosed.Store(true)
		for {
			if _, _, err := c.ws.Read(c.t.Context()); err != nil {
				return
			}
		}
	}()
	for range 1000 {
		c.message(to, "one too many", false)
		time.Sleep(150 * time.Millisecond)
		synctest.Wait()
		if isClosed.Load() {
			return
		}
	}
	c.t.Fatal("the sender was not shut out")
}

func TestAPollOnTheNextDayHasTheTotalAndForgetLeavesNoID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := openFleet(t, "BLINDPOST_QUOTA=messages-per-day=500")
		time.Sleep(time.Until(time.Now().Truncate(24 * time.Hour).Add(24*time.Hour - time.Minute)))
		key, phone := newIdentity("agent"), newIdentity("phone")
		agent := f.agent(key)
		f.pair(agent, phone)
		before := f.poll()
		for range 22 {
			agent.message(phone, "stored", false)
		}
		time.Sleep(2 * time.Hour)
		if after := f.poll(); *after.MessagesTotal-*before.MessagesTotal != 22 || after.Generation != before.Generation {
			t.Errorf("the total went from %d to %d, want 22 more in one generation", *before.MessagesTotal, *after.MessagesTotal)
		}

		f.agent(key).message(phone, "today", false)
		time.Sleep(time.Second)
		_, err := f.admin.Forget(t.Context(), admin.Request{ID: before.ID})
		must(t, err)
		time.Sleep(time.Minute) // the records of its connections end with their disconnects
		must(t, f.admin.Snapshot(t.Context(), func(it table.Item) error {
			if strings.Contains(fmt.Sprint(it), key.Namespace().Hex()) {
				t.Errorf("after Forget, the item %v has the id", it.Key)
			}
			return nil
		}))
	})
}

// subscribedField returns the field that the subscription filter on the host's page requires. In CloudWatch Logs,
// a pattern of this form matches the lines that are JSON objects with that field.
func subscribedField(t *testing.T) string {
	page, err := os.ReadFile("../../../docs/relay/aws-hosting.md")
	must(t, err)
	found := regexp.MustCompile(`\{ \$\.(\w+) = "\*" \}`).FindSubmatch(page)
	if found == nil {
		t.Fatal("the host's page has no filter pattern that requires a field")
	}
	return string(found[1])
}

func TestTheHostsFilterGetsTheSixEventsAndNothingElse(t *testing.T) {
	field := subscribedField(t)
	synctest.Test(t, func(t *testing.T) {
		f := openFleet(t, "BLINDPOST_QUOTA=messages-per-day=1")
		key, phone := newIdentity("agent"), newIdentity("phone")
		group := core.ShortGroup(skald.Group(key.Namespace()))
		names := map[string]string{core.Short(hexOf(key.Pub)): "computer", core.Short(hexOf(phone.Pub)): "phone"}
		wantEvents := func(want ...string) {
			t.Helper()
			time.Sleep(10 * time.Second)
			var got []string
			for line := range strings.Lines(string(f.log.Take())) {
				var e struct{ Group, Peer, Role, Why string }
				var fields map[string]any
				must(t, json.Unmarshal([]byte(line), &fields))
				if fields[field] == nil {
					continue
				}
				must(t, json.Unmarshal([]byte(line), &e))
				if e.Group != group {
					t.Errorf("the event %s is not of the group %s", line, group)
				}
				if fields[field] == "disconnected" {
					e.Why = "" // that text is for people
				}
				got = append(got, strings.Join(strings.Fields(fmt.Sprintln(fields[field], names[e.Peer], e.Role, e.Why)), " "))
			}
			if !slices.Equal(got, want) {
				t.Errorf("the filter matches %q, want %q", got, want)
			}
		}

		replaced := f.agent(key)
		wantEvents("connected computer agent")
		replaced.ws.CloseRead(t.Context())
		agent := f.agent(key)
		wantEvents("connected computer agent")
		f.pair(agent, phone)
		agent.message(phone, "stored", false)
		wantEvents("paired phone")

		agent.exceedQuota(phone)
		if until := f.poll().Who[0].ShutOutUntil; until == nil || time.Until(*until) < 50*time.Second || time.Until(*until) > time.Minute {
			t.Errorf("shut_out_until = %v at %v, want a minute after the offence", until, time.Now())
		}
		wantEvents("shut_out computer agent", "disconnected computer agent")
		time.Sleep(time.Minute)
		if until := f.poll().Who[0].ShutOutUntil; until != nil {
			t.Errorf("shut_out_until = %v after that time, want none", until)
		}

		agent = f.agent(key)
		agent.send(rawpeer.Authorize())
		agent.read()
		_ = agent.ws.Close(websocket.StatusNormalClosure, "") // the front may drop the socket first
		wantEvents("connected computer agent", "removed phone", "disconnected computer agent")

		forget := key.AsAgent()
		forget.Forget = true
		f.dialAndAnswer(key, forget).read()
		wantEvents("deleted erased")
	})
}
