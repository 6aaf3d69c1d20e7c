package agents

import (
	"encoding/json"
	"errors"
	"io"
	"runtime"
	"strings"
	"testing"
	"testing/iotest"

	"pgregory.net/rapid"

	"blindpost/internal/app/card"
)

// repeated reads a text over and over, without taking memory.
type repeated struct {
	text string
	at   int
}

func (r *repeated) Read(buffer []byte) (int, error) {
	for i := range buffer {
		buffer[i] = r.text[r.at%len(r.text)]
		r.at++
	}
	return len(buffer), nil
}

func TestAHugeInputTakesLittleMemory(t *testing.T) {
	for _, c := range []struct {
		size                        int
		before, unit, after, notice string
	}{
		{60_000_000, `{"command":"echo `, `\u00e9\"`, `"}`, `Bash: echo é"é`},
		{10_000_000, `{"list":[`, `1,`, `1]}`, "Bash"},
		{10_000_000, `{`, `"a":{},`, `"b":1}`, "Bash"},
	} {
		stdin := io.MultiReader(
			strings.NewReader(`{"tool_input":`+c.before),
			io.LimitReader(&repeated{text: c.unit}, int64(c.size-c.size%len(c.unit))),
			strings.NewReader(c.after+`,"tool_name":"Bash","hook_event_name":"PermissionRequest"}`))
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		in, err := ReadInput(stdin)
		check(t, err)
		p := readClaude(noNotes, in).Prompt
		runtime.ReadMemStats(&after)
		if allocated := (after.TotalAlloc - before.TotalAlloc) >> 20; allocated > 30 {
			t.Errorf("with %s, %d MiB were allocated, want at most 30", c.unit, allocated)
		}
		if p.Card != nil || !errors.Is(p.Why, errTooLarge) || !strings.Contains(p.Notice.Body, c.notice) {
			t.Errorf("with %s the notice is %.200q, want no card, errTooLarge and %q", c.unit, p.Notice.Body, c.notice)
		}
	}
	if _, err := ReadInput(io.MultiReader(strings.NewReader("{"), &repeated{text: `"a":1,`})); !errors.Is(err, ErrLongInput) {
		t.Errorf("ReadInput of endless members = %v, want ErrLongInput", err)
	}
}

// awkward generates texts with the characters that mean something to JSON.
var awkward = rapid.Map(
	rapid.SliceOfN(rapid.SampledFrom([]string{"a", "é", `"`, `\`, "u", "\x01", "\n", "{", "}", "[", "]", ":", ",", " "}), 0, 8),
	func(parts []string) string { return strings.Join(parts, "") })

// memberNames are those that adapters read, so that they also come with values of the wrong type.
var memberNames = rapid.OneOf(awkward, rapid.SampledFrom(strings.Fields(
	"command file_path filepath content old_string new_string diff plan questions question options label description type rules")))

func anyValue(depth int) *rapid.Generator[any] {
	kinds := []*rapid.Generator[any]{awkward.AsAny(), rapid.Int().AsAny(), rapid.Bool().AsAny(), rapid.Just[any](nil)}
	if depth > 0 {
		kinds = append(kinds, rapid.SliceOfN(anyValue(depth-1), 0, 3).AsAny(), anyObject(depth-1).AsAny())
	}
	return rapid.OneOf(kinds...)
}

func anyObject(depth int) *rapid.Generator[object] {
	return rapid.MapOfN(memberNames, anyValue(depth), 0, 5)
}

func TestAnInputThatFitsIsReadAsItIs(t *testing.T) {
	inputs := anyObject(3)
	rapid.Check(t, func(t *rapid.T) {
		doc := string(Encode(inputs.Draw(t, "input")))
		in, err := ReadInput(iotest.OneByteReader(strings.NewReader(doc)))
		if err != nil || string(in.Document) != doc || in.check() != nil {
			t.Fatalf("ReadInput(%s) = %s, %v, want it unchanged", doc, in.Document, err)
		}
	})
}

func TestPruningKeepsTheOtherMembers(t *testing.T) {
	values := anyValue(2)
	rapid.Check(t, func(t *rapid.T) {
		quoted := string(Encode("x" + awkward.Draw(t, "text")))
		inner := quoted[1 : len(quoted)-1]
		unfit := rapid.SampledFrom([]func() string{
			func() string {
				return strings.Repeat(`{"a":[`+quoted+`,`, maxDepth) + "1" + strings.Repeat("]}", maxDepth)
			},
			func() string { return `["` + strings.Repeat(inner, maxShown/len(inner)+1) + `"]` },
			func() string { return "[" + strings.Repeat(quoted+",", maxShown/len(quoted)) + "1]" },
		}).Draw(t, "kind")()
		other := string(Encode(values.Draw(t, "other")))
		in, err := ReadInput(strings.NewReader(`{"before":` + other + `,"unfit":` + unfit + `,"after":` + other + `}`))
		if err != nil || in.check() == nil || string(in.Get("before")) != other || string(in.Get("after")) != other {
			t.Fatalf("ReadInput = %.300s, %v, want an unfit input that keeps its other members", in.Document, err)
		}
	})
}

// Whatever else an input holds, a permission prompt reaches the phone, and only a yes allows the call.
func TestEveryPromptGetsACardOrANotice(t *testing.T) {
	extraNames := rapid.OneOf(awkward, rapid.SampledFrom(strings.Fields(
		"timestamp sessionId hookName cursor_version stop_reason agent_id permission_suggestions turn_id")))
	extras := rapid.MapOfN(extraNames, anyValue(2), 0, 4)
	toolInputs := anyObject(3)
	tools := rapid.SampledFrom(strings.Fields("Bash Edit Write apply_patch AskUserQuestion ExitPlanMode mcp__a__b"))
	rapid.Check(t, func(t *rapid.T) {
		members := extras.Draw(t, "extras")
		members["hook_event_name"] = PermissionRequest
		members["tool_name"] = tools.Draw(t, "tool")
		members["tool_input"] = toolInputs.Draw(t, "input")
		in, err := ReadInput(strings.NewReader(string(Encode(members))))
		if err != nil || in.IsForeign() {
			t.Fatalf("ReadInput failed, or took the input for another program's: %v", err)
		}
		for _, p := range []*Prompt{readClaude(noNotes, in).Prompt, readCodex(noNotes, in).Prompt, ReadPasted(noNotes.Env, in)} {
			if p == nil || p.Notice.Body == "" || (p.Card == nil) == (p.Why == nil) {
				t.Fatalf("the prompt is %+v, want a notice, and either a card or a reason", p)
			}
			if p.Card == nil {
				continue
			}
			var answer struct {
				HookSpecificOutput struct{ Decision struct{ Behavior string } }
			}
			_ = json.Unmarshal(Encode(p.Answer(card.Response{Text: "allow"}).JSON), &answer)
			if p.Card.Check() != nil || answer.HookSpecificOutput.Decision.Behavior != "deny" {
				t.Fatalf("the card is %+v, and a no is %+v, want a valid card and a denial", p.Card, answer)
			}
			if members["tool_name"] == "mcp__a__b" {
				wantEveryMember(t, *p.Card, toolInput(in))
			}
		}
	})
}

func wantEveryMember(t *rapid.T, c card.Card, input Object) {
	for _, m := range input {
		if text := m.label() + "=" + m.text(); !strings.Contains(shown(&c), text) {
			t.Fatalf("the card %q lacks %q", shown(&c), text)
		}
	}
}

func TestAnUnknownMemberOrTaskDoesNotSilenceATurn(t *testing.T) {
	for _, members := range []string{
		`"timestamp":1,"stop_reason":"end_turn","sessionId":"1","cursor_version":"1"`,
		`"background_tasks":[{"type":"monitor"},{"type":"something new"}]`,
		`"background_tasks":7,"session_crons":{}`,
	} {
		in := parse(t, `{"hook_event_name":"Stop","prompt_id":"1",`+members+`}`)
		if in.IsForeign() || readClaude(noNotes, in).Prompt == nil {
			t.Errorf("with %s nothing is sent, want a prompt", members)
		}
	}
}

func TestIdleNotificationIsACatchAll(t *testing.T) {
	idle := parse(t, `{"hook_event_name":"Notification","notification_type":"idle_prompt","message":"Waiting"}`)
	if p := readClaude(noNotes, idle).Prompt; p == nil || !p.EndOfTurn {
		t.Errorf("without a Stop the prompt is %+v, want the end of a turn", p)
	}
	left := readClaude(noNotes, parse(t, `{"hook_event_name":"Stop"}`)).Notes[0]
	if p := readClaude(Setting{HasNote: func(n Note) bool { return n == left }}, idle).Prompt; p != nil {
		t.Errorf("after a Stop the prompt is %+v, want none", p)
	}
}
