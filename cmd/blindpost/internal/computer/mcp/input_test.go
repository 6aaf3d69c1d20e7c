package mcp

import (
	"bufio"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"testing"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/internal/test/util/alloctest"
)

const hello = `{"jsonrpc":"2.0","id":1,"method":"initialize","params":{"protocolVersion":"2025-03-26","capabilities":{},"clientInfo":{"name":"test","version":"1"}}}
{"jsonrpc":"2.0","method":"notifications/initialized"}
`

// answerTo returns what a server without a phone answers to a message, or else why it has ended.
func answerTo(t testing.TB, message string) string {
	stdin, client := io.Pipe()
	answers, stdout := io.Pipe()
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		Run(t.Context(), cli.Env{Stdin: stdin, Stdout: stdout, Stderr: stdout}, []string{"--state", filepath.Join(t.TempDir(), "ask.json")})
		_ = stdout.Close()
	}()
	lines := bufio.NewReader(answers)
	_, _ = io.WriteString(client, hello)
	_, _ = lines.ReadString('\n')
	go func() { _, _ = io.WriteString(client, message) }()
	answer, _ := lines.ReadString('\n')
	_ = client.Close()
	_, _ = io.Copy(io.Discard, lines)
	<-ended
	return answer
}

type largeMessage struct{ text, answer string }

// largeMessages have about size bytes each.
func largeMessages(size int) map[string]largeMessage {
	zeros := "[" + strings.Repeat("0,", size/2) + "0]"
	var members strings.Builder
	for i := range size / 11 {
		fmt.Fprintf(&members, `"%06d":0,`, i)
	}
	call := func(params string) string {
		return `{"jsonrpc":"2.0","id":2,"method":"tools/call","params":{` + params + `,"name":"ask"}}`
	}
	const question, unpaired, tooMany = `"arguments":{"question":"Now?"}`, "no phone is paired", "at most 100000 values"
	return map[string]largeMessage{
		"values in _meta":  {call(`"_meta":{"x":` + zeros + `},` + question), unpaired},
		"members in _meta": {call(`"_meta":{` + members.String() + `"progressToken":1},` + question), unpaired},
		"a progress token": {call(`"_meta":{"progressToken":` + zeros + `},` + question), unpaired},
		"an argument":      {call(`"arguments":{"question":"Now?","x":` + zeros + `}`), tooMany},
		"choices":          {call(`"arguments":{"question":"Now?","choices":[` + strings.Repeat(`"a",`, size/4) + `"a"]}`), tooMany},
		"a ping":           {`[{"jsonrpc":"2.0","params":{"_meta":{"x":` + zeros + `}},"id":2,"method":"ping"}]`, `"id":2,"result"`},
		"a batch":          {zeros, "unmarshal"},
	}
}

func TestMemoryFollowsTheMessage(t *testing.T) {
	const size = 600_000
	for name, m := range largeMessages(size) {
		t.Run(name, func(t *testing.T) {
			alloctest.AtMost(t, 30*size, func() {
				if answer := answerTo(t, m.text); !strings.Contains(answer, m.answer) {
					t.Errorf("the answer is %.300s, want %q", answer, m.answer)
				}
			})
		})
	}
}

func BenchmarkLargeMessages(b *testing.B) {
	for _, size := range []int{700_000, 7_000_000} {
		for name, m := range largeMessages(size) {
			b.Run(fmt.Sprint(name, "/", size), func(b *testing.B) {
				for b.Loop() {
					answerTo(b, m.text)
				}
			})
		}
	}
}

func TestAMessageBeyondTheLimitNamesIt(t *testing.T) {
	if answer := answerTo(t, `"`+strings.Repeat("a", 16<<20)); !strings.Contains(answer, "at most 16 MiB") {
		t.Errorf("the answer is %.300s, want the limit of 16 MiB named", answer)
	}
}
