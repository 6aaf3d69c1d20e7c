package bridge

import (
	"encoding/json"
	"iter"
	"slices"
	"strings"
	"unicode"

	"blindpost/internal/util/rawjson"
)

// action is a button of ntfy's.
type action struct {
	Action, Label, URL string
	// isCut says that the URL has no quotes, and may go on behind a comma or semicolon.
	isCut bool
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
		// An action that has ended is held until the next field shows whether its semicolon was part of the URL.
		hasEnded := false
		followsBareURL := false
		for field, isLast := range splitFields(text) {
			if strings.TrimSpace(field) == "" {
				position++
				hasEnded = hasEnded || isLast
				continue
			}
			if followsBareURL && !a.expects(field, hasEnded) {
				a.isCut = true
			}
			if hasEnded {
				if !yield(a) {
					return
				}
				a = action{}
				position = 0
			}
			key, value := splitKey(field)
			member := a.member(key)
			if key == "" && position < len(byPosition) {
				member = byPosition[position]
			}
			value, isQuoted := unquote(value)
			if member != nil {
				*member = value
			}
			followsBareURL = member == &a.URL && !isQuoted
			position++
			hasEnded = isLast
		}
		if a != (action{}) {
			yield(a)
		}
	}
}

// expects reports whether a field behind the URL is ntfy's syntax, and not more of that URL, as in "?ll=48.1,11.5" or
// "?p=repo;action=log". hasEnded says that a semicolon is between them.
func (a *action) expects(field string, hasEnded bool) bool {
	key, value := splitKey(field)
	if hasEnded && (key == "" || key == "action") {
		kind, _ := unquote(value)
		return slices.Contains([]string{"view", "http", "broadcast", "copy"}, strings.ToLower(kind))
	}
	if key == "" {
		return false
	}
	member := a.member(key)
	isMissing := !hasEnded && member != nil && *member == ""
	return isMissing || key == "clear" || strings.HasPrefix(field, " ")
}

// splitKey splits KEY=VALUE, and returns the key in lower case. A field without one of ntfy's keys is all value.
func splitKey(field string) (key, value string) {
	key, value, found := strings.Cut(field, "=")
	key = strings.ToLower(strings.TrimSpace(key))
	isKey := slices.Contains([]string{"action", "label", "url", "clear", "method", "body", "intent", "value"}, key) ||
		strings.HasPrefix(key, "headers.") || strings.HasPrefix(key, "extras.")
	if !found || !isKey {
		return "", field
	}
	return key, value
}

// splitFields splits at commas and semicolons, but not within quotes, and says whether a field ends its action. A quote
// begins a value; elsewhere it is an apostrophe. A backslash escapes the closing quote.
func splitFields(text string) iter.Seq2[string, bool] {
	return func(yield func(string, bool) bool) {
		var quote rune
		start := 0
		valueBegins := true
		for i, r := range text + ";" {
			switch {
			case quote != 0:
				if r == quote && text[i-1] != '\\' {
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

func unquote(value string) (_ string, isQuoted bool) {
	value = strings.TrimSpace(value)
	for _, quote := range []string{`"`, `'`} {
		if len(value) > 1 && strings.HasPrefix(value, quote) && strings.HasSuffix(value, quote) {
			return strings.ReplaceAll(value[1:len(value)-1], `\`+quote, quote), true
		}
	}
	return value, false
}
