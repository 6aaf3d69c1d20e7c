package hook

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"syscall"

	"blindpost/cmd/blindpost/internal/computer/agents"
	"blindpost/internal/util/atomicfile"
)

// This file edits settings of the form {"hooks": {EVENT: [{"hooks": [ENTRY]}]}}. All else keeps its order and its
// spelling.

// editHooks removes our entries, adds one group for each event of add, and returns the entries that it has removed.
// A group takes the place of our previous one, because a coding agent may remember trust by position.
func editHooks(doc []byte, add agents.Object) (edited []byte, removed []agents.Entry, _ error) {
	text := bytes.TrimPrefix(doc, []byte("\ufeff"))
	if len(bytes.TrimSpace(text)) == 0 {
		text = []byte("{}")
	}
	root, err := agents.ParseObject(text)
	if err != nil {
		return nil, nil, withLine(err, text)
	}
	var before agents.Object
	if value := root.Get("hooks"); value != nil {
		if before, err = agents.ParseObject(value); err != nil {
			return nil, nil, fmt.Errorf("hooks: %w", err)
		}
	}
	after, removed, err := editEvents(before, add)
	if err != nil {
		return nil, nil, err
	}
	if bytes.Equal(agents.Encode(before.Encode()), agents.Encode(after.Encode())) {
		return doc, removed, nil
	}
	root = with(root, "hooks", after.Encode())
	if len(after) == 0 {
		root = root.Without("hooks")
	}
	return formatLike(text, root.Encode()), removed, nil
}

func editEvents(events, add agents.Object) (kept agents.Object, removed []agents.Entry, _ error) {
	events = slices.Clone(events)
	for _, m := range add {
		if events.Get(m.Name) == nil {
			events = append(events, agents.Member{Name: m.Name, Value: []byte("[]")})
		}
	}
	for _, event := range events {
		groups, gone, err := editGroups(event, add.Get(event.Name))
		if err != nil {
			return nil, nil, fmt.Errorf("hooks.%s: %w", event.Name, err)
		}
		removed = append(removed, gone...)
		if wasOnlyOurs := len(groups) == 0 && len(gone) > 0; !wasOnlyOurs {
			kept = append(kept, agents.Member{Name: event.Name, Value: arrayOf(groups)})
		}
	}
	return kept, removed, nil
}

func editGroups(event agents.Member, add json.RawMessage) (kept []json.RawMessage, removed []agents.Entry, _ error) {
	var groups []json.RawMessage
	if json.Unmarshal(event.Value, &groups) != nil {
		return nil, nil, errors.New("it must be a list")
	}
	kept = []json.RawMessage{}
	for position, raw := range groups {
		// A group of another form is not ours, and stays.
		group, _ := agents.ParseObject(raw)
		ours, others := splitEntries(group, agents.Entry{Event: event.Name, Matcher: group.Text("matcher"), Group: position})
		removed = append(removed, ours...)
		switch {
		case len(ours) == 0:
			kept = append(kept, raw)
		case len(others) > 0:
			kept = append(kept, with(group, "hooks", arrayOf(others)).Encode())
		case add != nil:
			kept = append(kept, add)
			add = nil
		}
	}
	if add != nil {
		kept = append(kept, add)
	}
	return kept, removed, nil
}

// splitEntries separates our entries of a group from the others. location says where the group is.
func splitEntries(group agents.Object, location agents.Entry) (ours []agents.Entry, others []json.RawMessage) {
	var entries []json.RawMessage
	_ = json.Unmarshal(group.Get("hooks"), &entries)
	for i, raw := range entries {
		entry := location
		entry.Index = i
		entry.Members, _ = agents.ParseObject(raw)
		entry.Command = ownCommand(entry.Members.Text("command"))
		if entry.Command == nil {
			others = append(others, raw)
		} else {
			ours = append(ours, entry)
		}
	}
	return ours, others
}

// arrayOf keeps the spelling of each value. Otherwise encoding/json would escape U+2028 and U+2029 in it.
func arrayOf(values []json.RawMessage) json.RawMessage {
	array := []byte{'['}
	for i, value := range values {
		if i > 0 {
			array = append(array, ',')
		}
		array = append(array, value...)
	}
	return append(array, ']')
}

// with sets a member, in its place if it is there.
func with(o agents.Object, name string, value json.RawMessage) agents.Object {
	for i, m := range slices.Backward(o) {
		if m.Name == name {
			o[i].Value = value
			return o
		}
	}
	return append(o, agents.Member{Name: name, Value: value})
}

// formatLike writes JSON with the indentation and the line endings of another text.
func formatLike(model, doc []byte) []byte {
	indent := "  "
	if match := regexp.MustCompile(`\n([ \t]+)"`).FindSubmatch(model); match != nil {
		indent = string(match[1])
	}
	text := indented(doc, indent)
	if bytes.Contains(model, []byte("\r\n")) {
		return bytes.ReplaceAll(text, []byte("\n"), []byte("\r\n"))
	}
	return text
}

func indented(valid []byte, indent string) []byte {
	var b bytes.Buffer
	_ = json.Indent(&b, valid, "", indent) // it fails only for invalid JSON
	return append(b.Bytes(), '\n')
}

// withLine adds the place to a syntax error, because the user has to repair the file by hand.
func withLine(err error, text []byte) error {
	var syntax *json.SyntaxError
	if !errors.As(err, &syntax) {
		return err
	}
	before := text[:max(syntax.Offset-1, 0)] // the offset counts the wrong byte
	return fmt.Errorf("line %d is not valid JSON: %w", 1+bytes.Count(before, []byte("\n")), err)
}

// errReadOnly says that something else manages a file, as Nix does.
var errReadOnly = errors.New("it is read-only")

// writeSettings replaces the file to which a path leads, and keeps its mode.
func writeSettings(path string, content []byte) error {
	path = agents.FollowLinks(path)
	mode := fs.FileMode(0o600)
	if info, err := os.Stat(path); err == nil {
		mode = info.Mode().Perm()
	}
	if mode&0o200 == 0 {
		return errReadOnly
	}
	err := os.MkdirAll(filepath.Dir(path), 0o700)
	if err == nil {
		err = atomicfile.Write(path, content, mode)
	}
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS) {
		return fmt.Errorf("%w: %w", errReadOnly, err)
	}
	return err
}
