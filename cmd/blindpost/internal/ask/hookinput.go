package ask

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"blindpost/shared/client/skald"
)

// hookInput is what Claude Code and Codex write to a hook.
type hookInput struct {
	Event     string          `json:"hook_event_name"`
	Directory string          `json:"cwd"`
	Tool      string          `json:"tool_name"`
	Input     json.RawMessage `json:"tool_input"`
}

// member is one argument of a tool: a string as it is, anything else as JSON.
type member struct {
	name, value string
	isString    bool
}

// request shows all of a tool's input, or fails.
func (in hookInput) request() (skald.Request, error) {
	switch {
	case in.Tool == "AskUserQuestion" || in.Tool == "ExitPlanMode":
		return skald.Request{}, fmt.Errorf("%s needs more than a yes or no", in.Tool)
	case in.Tool == "" || in.Input == nil:
		return skald.Request{}, errors.New("tool_name or tool_input is missing")
	case len(in.Input) > 6*skald.MaxRequestSize: // even if all of it is escapes
		return skald.Request{}, fmt.Errorf("the input has %d bytes, more than a phone is shown", len(in.Input))
	case !utf8.Valid(in.Input):
		return skald.Request{}, errors.New("the input is not UTF-8")
	}
	members, err := readMembers(in.Input)
	if err != nil {
		return skald.Request{}, err
	}
	r := skald.Request{Tool: in.Tool, Whole: true}
	var lines []string
	if in.Directory != "" {
		lines = append(lines, member{"working directory", in.Directory, true}.String())
	}
	subject := ""
	for _, m := range members {
		if m.isString && m.name == "command" && m.value != "" {
			r.Command = m.value
			continue
		}
		if m.isString && subject == "" && slices.Contains([]string{"file_path", "notebook_path", "path", "url"}, m.name) {
			subject = m.value
		}
		if !plainWord.MatchString(m.name) {
			m.name = strconv.Quote(m.name)
		}
		lines = append(lines, m.String())
	}
	// The summary is never the model's description, which need not be true.
	r.Text, r.Detail = in.Tool, strings.Join(lines, "\n")
	if subject = cmp.Or(r.Command, subject); subject != "" {
		r.Text += ": " + subject
	}
	if text := []rune(r.Text); len(text) > skald.MaxSummary {
		r.Text = string(text[:skald.MaxSummary-1]) + "…"
	}
	return r, nil
}

// String indents the lines of a value, so that none of them looks like another member.
func (m member) String() string {
	if !strings.Contains(m.value, "\n") {
		return m.name + ": " + m.value
	}
	return m.name + ":\n  " + strings.ReplaceAll(m.value, "\n", "\n  ")
}

// readMembers returns the members of an object in their order, and any other value as one member.
func readMembers(input json.RawMessage) (members []member, _ error) {
	d := json.NewDecoder(bytes.NewReader(input))
	if t, _ := d.Token(); t != json.Delim('{') {
		m, err := newMember("input", input)
		return []member{m}, err
	}
	seen := map[string]bool{}
	for d.More() {
		var value json.RawMessage
		t, err := d.Token()
		if err = cmp.Or(err, d.Decode(&value)); err != nil {
			return nil, err
		}
		name, _ := t.(string)
		if seen[name] {
			return nil, errors.New("an argument comes twice, and readers differ on which counts")
		}
		seen[name] = true
		m, err := newMember(name, value)
		if err != nil {
			return nil, err
		}
		members = append(members, m)
	}
	return members, nil
}

func newMember(name string, value json.RawMessage) (m member, err error) {
	m = member{name: name, isString: value[0] == '"'}
	if m.isString {
		err = json.Unmarshal(value, &m.value)
		return m, err
	}
	var b bytes.Buffer
	err = json.Indent(&b, value, "", "  ")
	m.value = b.String()
	return m, err
}
