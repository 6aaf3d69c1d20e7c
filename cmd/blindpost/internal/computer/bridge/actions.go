package bridge

import (
	"encoding/json"
	"iter"
	"strings"
	"unicode"

	"blindpost/internal/util/rawjson"
)

// action is a button of ntfy's.
type action struct {
	Action, Label, URL string
}

// readActions reads either of ntfy's forms: JSON, or "view, LABEL, URL; ..." with optional quotes and KEY=VALUE.
// It yields what it can read.
func readActions(text string) iter.Seq[action] {
	if strings.HasPrefix(text, "{") { // the elements of an array, after jsonText
		text = "[" + text + "]"
	}
	if strings.HasPrefix(text, "[") {
		return actionsOfJSON(text)
	}
	return actionsOfText(text)
}

func (a *action) member(name string) *string {
	switch name {
	case "action":
		return &a.Action
	case "label":
		return &a.Label
	case "url":
		return &a.URL
	}
	return nil
}

func actionsOfJSON(array string) iter.Seq[action] {
	return func(yield func(action) bool) {
		if !json.Valid([]byte(array)) {
			return
		}
		var a action
		for object := range rawjson.Elements(array) {
			a = action{}
			for name, value := range rawjson.Members(object) {
				if member := a.member(strings.ToLower(name)); member != nil {
					*member = rawjson.Text(value)
				}
			}
			if !yield(a) {
				return
			}
		}
	}
}

func actionsOfText(text string) iter.Seq[action] {
	return func(yield func(action) bool) {
		var a action
		byPosition := []*string{&a.Action, &a.Label, &a.URL}
		position := 0
		for field, isLast := range splitFields(text) {
			name, value, _ := strings.Cut(field, "=")
			if member := a.member(strings.TrimSpace(name)); member != nil {
				*member = unquoted(value)
			} else if position < len(byPosition) {
				*byPosition[position] = unquoted(field)
			}
			position++
			if !isLast {
				continue
			}
			if !yield(a) {
				return
			}
			a = action{}
			position = 0
		}
	}
}

// splitFields splits at commas and semicolons, but not within quotes, and says whether a field ends its action. A quote
// begins a value; elsewhere it is an apostrophe.
func splitFields(text string) iter.Seq2[string, bool] {
	return func(yield func(string, bool) bool) {
		var quote rune
		start := 0
		valueBegins := true
		for i, r := range text + ";" {
			switch {
			case quote != 0:
				if r == quote {
					quote = 0
				}
			case valueBegins && (r == '"' || r == '\''):
				quote = r
				valueBegins = false
			case r == ',' || r == ';':
				if !yield(text[start:i], r == ';') {
					return
				}
				start = i + 1
				valueBegins = true
			case !unicode.IsSpace(r):
				valueBegins = r == '='
			}
		}
	}
}

func unquoted(value string) string {
	value = strings.TrimSpace(value)
	for _, quote := range []string{`"`, `'`} {
		if len(value) > 1 && strings.HasPrefix(value, quote) && strings.HasSuffix(value, quote) {
			return value[1 : len(value)-1]
		}
	}
	return value
}
