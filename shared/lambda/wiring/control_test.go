package wiring_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"blindpost/internal/test/emulator/inprocess"
	"blindpost/shared/dialect/skald"
	"blindpost/shared/lambda/wiring"
	"blindpost/shared/relay/admin"
	"blindpost/shared/table"
)

type controlResult struct {
	admin.Group
	admin.Failure
	Count int
}

type controlReply struct {
	Results []controlResult
	Next    string
}

func (h *stack) control(f wiring.Function, request map[string]any) (reply controlReply) {
	h.t.Helper()
	payload, _ := json.Marshal(request)
	out, err := h.Stack.Invoke(f, payload)
	if err := errors.Join(err, json.Unmarshal(out, &reply)); err != nil {
		h.t.Fatalf("%s of %s: %v", f, payload, err)
	}
	return reply
}

func (h *stack) controlOne(f wiring.Function, do, id string) controlResult {
	h.t.Helper()
	return h.control(f, map[string]any{"do": do, "ids": []string{id}}).Results[0]
}

func numberedID(n int) string { return fmt.Sprintf("skald/%064x", n) }

func TestControlFollowsACustomerWithinItsRoles(t *testing.T) {
	for _, jobsQueue := range []bool{false, true} {
		e := openEnrolment(t, jobsQueue, func(inprocess.Call, bool) {})
		key := newIdentity("agent")
		id := skald.Group(key.Namespace())
		e.control(wiring.Control, map[string]any{"do": "admit", "ids": []string{strings.ToUpper(id)}, "label": "pro"})
		e.agent(key)
		if g := e.controlOne(wiring.Reader, "show", id); g.Label != "pro" || g.Connections != 1 {
			t.Errorf("show = %+v, want pro with one connection", g)
		}
		ofEvent := e.control(wiring.Reader, map[string]any{"do": "list", "prefix": id[:len("skald/")+8]}).Results
		if len(ofEvent) != 1 || ofEvent[0].ID != id {
			t.Errorf("list with an event's group = %+v, want %s", ofEvent, id)
		}
		for range 2 {
			e.controlOne(wiring.Control, "suspend", id)
			e.wantSuspended(key)
		}
		e.controlOne(wiring.Control, "resume", id)
		e.agent(key)
		for _, want := range []admin.Code{"", admin.CodeUnknownID} {
			if got := e.controlOne(wiring.Control, "forget", id); got.Code != want || got.ID != id {
				t.Errorf("forget = %+v, want the code %q", got, want)
			}
		}
		if denied := e.Denied(); len(denied) > 0 {
			t.Errorf("the roles lack %q", denied)
		}
	}
}

func TestARepeatedForgetSparesTheIDWithThatLabel(t *testing.T) {
	h := openWith(t, false, inprocess.Options{})
	h.control(wiring.Control, map[string]any{"do": "admit", "ids": []string{numberedID(2)}, "label": numberedID(1)})
	if got := h.controlOne(wiring.Control, "forget", numberedID(1)); got.Code != admin.CodeUnknownID {
		t.Errorf("forget = %+v, want unknown_id", got)
	}
}

func TestAnIDOfTheSettingIsNotReportedAsErased(t *testing.T) {
	h := openWith(t, false, inprocess.Options{Env: []string{"BLINDPOST_ADMITTED=" + numberedID(1)}})
	if got := h.controlOne(wiring.Control, "forget", numberedID(1)); got.Code != admin.CodeNotApplicable {
		t.Errorf("forget = %+v, want not_applicable", got)
	}
}

func TestControlRefusesAWrongRequestWhole(t *testing.T) {
	var writes atomic.Int64
	h := openWith(t, false, inprocess.Options{OnCall: func(_ context.Context, c inprocess.Call, do func() error) error {
		if c.Process.Function == wiring.Control || c.Process.Function == wiring.Reader {
			writes.Add(int64(len(c.Writes())))
		}
		return do()
	}})
	good := `"` + numberedID(1) + `"`
	for request, f := range map[string]wiring.Function{
		`{"do":"admit","ids":[` + good + `]}`:                                            wiring.Reader,
		`{"do":"admit","ids":[` + good + `,"skald/00000000"]}`:                           wiring.Control,
		`{"do":"admit","ids":[` + good + `],"lable":"pro"}`:                              wiring.Control,
		`{"do":"admit","ids":[` + good + `],"label":"` + strings.Repeat("x", 201) + `"}`: wiring.Control,
		`{"do":"admit","ids":[` + strings.Repeat(good+",", 100) + good + `]}`:            wiring.Control,
		`{"do":"forget","ids":[` + good + `,` + good + `]}`:                              wiring.Control,
		`{"do":"suspend"}`: wiring.Control, `{"do":"purge","ids":[` + good + `]}`: wiring.Control,
		`{"do":"list","after":"` + strings.Repeat("x", 2000) + `"}`: wiring.Reader, `{"Records":[]}`: wiring.Control, `null`: wiring.Control,
	} {
		if _, err := h.Stack.Invoke(f, []byte(request)); err == nil || admin.FailureOf(err).Code != admin.CodeInvalid {
			t.Errorf("%s of %.120s = %v, want invalid", f, request, err)
		}
	}
	if writes.Load() != 0 {
		t.Errorf("the refused requests made %d writes", writes.Load())
	}
}

func TestAFailedRequestCanBeRepeated(t *testing.T) {
	for _, do := range []string{"admit", "suspend", "resume", "forget"} {
		for step, struck := int64(1), true; struck; step++ {
			var countdown atomic.Int64
			h := openWith(t, false, inprocess.Options{OnCall: func(_ context.Context, c inprocess.Call, call func() error) error {
				if c.Process.Function == wiring.Control && c.Service == inprocess.ServiceTable && countdown.Add(-1) == 0 {
					return table.ErrBusy
				}
				return call()
			}})
			key := newIdentity("agent")
			id := skald.Group(key.Namespace())
			h.controlOne(wiring.Control, "admit", id)
			h.agent(key)
			countdown.Store(step)
			out, err := h.Stack.Invoke(wiring.Control, fmt.Appendf(nil, `{"do":%q,"ids":[%q]}`, do, id))
			struck = countdown.Swap(0) <= 0
			if (err != nil && admin.FailureOf(err).Code != admin.CodeFailed) || strings.Contains(string(out), `"code"`) {
				t.Errorf("%s with call %d failing = %s, %v, want success or the code failed", do, step, out, err)
			}
			if err != nil {
				h.controlOne(wiring.Control, do, id)
			}
			g := h.controlOne(wiring.Reader, "show", id)
			if g.Suspended != (do == "suspend") || (g.Code == admin.CodeUnknownID) != (do == "forget") {
				t.Errorf("after %s with call %d failing, and a repeat, show = %+v", do, step, g)
			}
		}
	}
}

func TestListHasEachIDOnce(t *testing.T) {
	var want, inSetting []string
	for n := range 430 {
		want = append(want, numberedID(n))
		if n%3 == 0 {
			inSetting = append(inSetting, numberedID(n))
		}
	}
	h := openWith(t, false, inprocess.Options{Env: []string{"BLINDPOST_ADMITTED=" + strings.Join(inSetting, ",")}})
	var stored []string
	for n, id := range want {
		if n%3 != 0 || n%2 == 0 {
			stored = append(stored, id)
		}
	}
	for ids := range slices.Chunk(stored, 100) {
		h.control(wiring.Control, map[string]any{"do": "admit", "ids": ids})
	}
	var got []string
	for after, more := "", true; more; more = after != "" {
		page := h.control(wiring.Reader, map[string]any{"do": "list", "after": after})
		for _, r := range page.Results {
			got = append(got, r.ID)
		}
		after = page.Next
	}
	if !slices.Equal(got, want) {
		t.Errorf("the pages have %d ids, want these %d in order", len(got), len(want))
	}
}
