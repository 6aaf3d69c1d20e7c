//go:build agents && linux

package codingagents

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
)

type object = map[string]any

// call is a use of a tool. An input that is a string goes to a free-form tool.
type call struct {
	tool  string
	input any
}

// task is a script for the mock model. When a conversation mentions its name, the model makes each
// round of calls and then replies with done().
type task struct {
	name   string
	rounds [][]call
	// parent is the task that delegates this one, and in whose conversation it is only mentioned.
	parent *task
	// refusal, if set, is the text of an error that the API gives instead.
	refusal string
	// gate, if set, holds back the first reply until it is closed.
	gate chan struct{}
}

func (k *task) done() string { return "All of " + k.name + " is done." }

// model is an HTTP server with Anthropic's Messages API and OpenAI's Responses API.
type model struct {
	url      string
	mu       sync.Mutex
	tasks    []*task
	requests []string
}

func newModel(t *testing.T) *model {
	m := new(model)
	mux := http.NewServeMux()
	mux.HandleFunc("POST /v1/messages", m.handle(messages))
	mux.HandleFunc("POST /v1/responses", m.handle(responses))
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	m.url = server.URL
	return m
}

func (m *model) task(rounds ...[]call) *task {
	m.mu.Lock()
	defer m.mu.Unlock()
	k := &task{name: fmt.Sprintf("task%03d", len(m.tasks)), rounds: rounds}
	m.tasks = append(m.tasks, k)
	return k
}

// heard reports whether an agent has sent the model a text.
func (m *model) heard(text string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.ContainsFunc(m.requests, func(body string) bool { return strings.Contains(body, text) })
}

// reply is a text, or calls whose ids begin with id.
type reply struct {
	id, text, refusal string
	calls             []call
	gate              chan struct{}
}

// next returns the reply to a request, whose body holds the whole conversation. It finds the newest
// task that the body names, and returns the first round whose call ids are not in the body yet.
func (m *model) next(body string) reply {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.requests = append(m.requests, body)
	r := reply{id: fmt.Sprint("reply", len(m.requests)), text: "A title"}
	if strings.Contains(body, `"user_authorization":{`) {
		r.text = `{"outcome":"allow"}` // Codex's automatic reviewer asks
		return r
	}
	if !strings.Contains(body, `"tools":[{`) {
		return r // a request for a session title
	}
	for _, k := range slices.Backward(m.tasks) {
		if !strings.Contains(body, k.name) || (k.parent != nil && strings.Contains(body, k.parent.name)) {
			continue
		}
		for i, calls := range k.rounds {
			if id := fmt.Sprintf("%s_round%d_", k.name, i); !strings.Contains(body, id) {
				return reply{id: id, calls: calls, gate: k.gate}
			}
		}
		r.text = k.done()
		r.refusal = k.refusal
		r.gate = k.gate
		break
	}
	return r
}

func (m *model) handle(api func(reply, func(kind string, event object))) http.HandlerFunc {
	return func(w http.ResponseWriter, request *http.Request) {
		body, _ := io.ReadAll(request.Body)
		r := m.next(string(body))
		if r.gate != nil {
			select {
			case <-r.gate:
			case <-request.Context().Done():
			}
		}
		if r.refusal != "" {
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(http.StatusBadRequest)
			fmt.Fprint(w, encode(object{"type": "error", "error": object{"type": "invalid_request_error", "message": r.refusal}}))
			return
		}
		w.Header().Set("Content-Type", "text/event-stream")
		api(r, func(kind string, event object) {
			event["type"] = kind
			fmt.Fprintf(w, "event: %s\ndata: %s\n\n", kind, encode(event))
		})
	}
}

func encode(v any) string { return string(must(json.Marshal(v))) }

// messages streams r in the format of Anthropic's Messages API.
func messages(r reply, send func(string, object)) {
	usage := object{"input_tokens": 1, "output_tokens": 1}
	send("message_start", object{"message": object{"id": "msg_" + r.id, "type": "message", "role": "assistant", "model": "scripted", "content": []any{}, "usage": usage}})
	block := func(index int, start, delta object) {
		send("content_block_start", object{"index": index, "content_block": start})
		send("content_block_delta", object{"index": index, "delta": delta})
		send("content_block_stop", object{"index": index})
	}
	reason := "tool_use"
	for i, c := range r.calls {
		block(i, object{"type": "tool_use", "id": fmt.Sprint(r.id, i), "name": c.tool, "input": object{}}, object{"type": "input_json_delta", "partial_json": encode(c.input)})
	}
	if len(r.calls) == 0 {
		reason = "end_turn"
		block(0, object{"type": "text", "text": ""}, object{"type": "text_delta", "text": r.text})
	}
	send("message_delta", object{"delta": object{"stop_reason": reason}, "usage": usage})
	send("message_stop", object{})
}

// responses streams r in the format of OpenAI's Responses API.
func responses(r reply, send func(string, object)) {
	send("response.created", object{"response": object{"id": r.id}})
	for i, c := range r.calls {
		item := object{"type": "function_call", "call_id": fmt.Sprint(r.id, i), "name": c.tool, "arguments": encode(c.input)}
		if text, ok := c.input.(string); ok {
			item = object{"type": "custom_tool_call", "call_id": item["call_id"], "name": c.tool, "input": text}
		}
		if namespace, name, ok := strings.Cut(c.tool, "."); ok {
			item["namespace"] = namespace
			item["name"] = name
		}
		send("response.output_item.done", object{"item": item})
	}
	if len(r.calls) == 0 {
		content := []object{{"type": "output_text", "text": r.text}}
		send("response.output_item.done", object{"item": object{"type": "message", "id": "msg_" + r.id, "role": "assistant", "content": content}})
	}
	send("response.completed", object{"response": object{"id": r.id, "usage": object{"input_tokens": 1, "output_tokens": 1, "total_tokens": 2}}})
}

// planFile returns the file into which Claude Code has told the model to write its plan.
func (m *model) planFile() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return regexp.MustCompile(`/[\w/]+/\.claude/plans/[\w-]+\.md`).FindString(strings.Join(m.requests, ""))
}
