package agents

import (
	"fmt"
	"strings"
	"testing"

	"blindpost/internal/test/util/alloctest"
)

type largeInput struct {
	read func(Setting, Input) Event
	text string
}

// largeInputs have about size bytes each, of the kind that costs an adapter most.
func largeInputs(size int) map[string]largeInput {
	fill := func(unit string) string { return strings.Repeat(unit, size/len(unit)) }
	var members strings.Builder
	for i := range size / 11 {
		fmt.Fprintf(&members, `"%06d":0,`, i)
	}
	claude := func(tool, rest string) largeInput {
		return largeInput{readClaude, `{"hook_event_name":"PermissionRequest","tool_name":"` + tool + `",` + rest + "}"}
	}
	deep := `"x":` + strings.Repeat("[", 50) + strings.Repeat("0,", 500) + "0" + strings.Repeat("]", 50)
	return map[string]largeInput{
		"a deep folder":  claude("Bash", `"tool_input":{"command":"ls"},"cwd":"`+fill("/a")+`"`),
		"tiny values":    claude("Bash", `"tool_input":{"x":[`+fill("{},")+"0]}"),
		"deep values":    claude("Bash", `"tool_input":{"x":`+strings.Repeat("[", 60)+fill("0,")+"0"+strings.Repeat("]", 60)+"}"),
		"members":        claude("Bash", `"tool_input":{`+members.String()+`"a":0}`),
		"questions":      claude("AskUserQuestion", `"tool_input":{"questions":[`+fill("{},")+"{}]}"),
		"deep questions": claude("AskUserQuestion", `"tool_input":{"questions":[`+fill(`{"question":"a",`+deep+"},")+`{"question":"a"}]}`),
		"rules": claude(strings.Repeat("a", size/10), `"tool_input":{},"permission_suggestions":[`+
			fill(`{"destination":"localSettings"},`)+"{}]"),
		"arguments": {readOpenCode, `{"hook_event_name":"permission.asked","permission":"a","arguments":{` + members.String() + `"a":0}}`},
		"patterns": {readOpenCode, `{"hook_event_name":"permission.asked","permission":"` + strings.Repeat("a", size/100) +
			`","always":[` + fill(`"",`) + `""]}`},
	}
}

func (l largeInput) prompt(t testing.TB) *Prompt {
	in, err := ReadInput(strings.NewReader(l.text))
	if err != nil {
		t.Fatal(err)
	}
	return l.read(noNotes, in).Prompt
}

// An adapter's allocations must stay proportional to the size of its input, at 250 bytes for each byte at most.
func TestMemoryFollowsTheInput(t *testing.T) {
	// An input is pruned to 1.6 MB a member, and most of this is garbage at once. The bound finds what is not linear.
	const size = 50_000
	for name, input := range largeInputs(size) {
		t.Run(name, func(t *testing.T) {
			alloctest.AtMost(t, 250*size, func() {
				if input.prompt(t) == nil {
					t.Error("there is no prompt")
				}
			})
		})
	}
}

func BenchmarkLargeInputs(b *testing.B) {
	for _, size := range []int{100_000, 1_000_000} {
		for name, input := range largeInputs(size) {
			b.Run(fmt.Sprint(name, "/", size), func(b *testing.B) {
				for b.Loop() {
					input.prompt(b)
				}
			})
		}
	}
}
