package mailtext

import (
	"html"
	"regexp"
	"strings"
)

// textOfHTML returns the words, lines and links of a mail that has no plain text. The result is only ever shown as
// text. Package x/net/html would build its table of entities at the start of every command.
func textOfHTML(doc string) string {
	replace := func(pattern, with string) { doc = regexp.MustCompile("(?is)"+pattern).ReplaceAllString(doc, with) }
	const attributes = `(?:"[^"]*"|'[^']*'|[^<>])*?`
	replace(`<!--.*?-->|<(?:style|script|title)\b.*?</(?:style|script|title)\s*>`, "")
	doc = regexp.MustCompile(`(?is)<pre\b.*?</pre\s*>`).ReplaceAllStringFunc(doc, func(block string) string {
		return strings.NewReplacer("\n", "<br>", "  ", "&#32;&#32;").Replace(block)
	})
	replace(`\s+`, " ")
	replace(`<a\s[^>]*?href=["'](https?://[^"']*)["'][^>]*>(.*?)</a>`, "$2 ($1)")
	replace(`</?(?:br|p|div|tr|li|h[1-6]|hr|pre|table|blockquote)\b`+attributes+`>`, "\n")
	replace(`</t[dh]>`, " ")
	replace(`<[/!?]?[a-z]`+attributes+`>`, "")
	replace(` *\n\s*`, "\n")
	return html.UnescapeString(strings.TrimSpace(doc))
}
