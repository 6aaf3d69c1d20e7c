package apigwtest

import (
	"encoding/base64"
	"fmt"
	"net/url"
	"regexp"
	"strings"
)

// The subset of the Velocity Template Language (VTL) that our template uses. A reference in double
// quotes becomes a string; with "!", null becomes an empty one.
var (
	reference = regexp.MustCompile(`\$util\.urlEncode\((?:\$util\.base64Encode\("\$!input\.body"\)|"\$context\.[a-zA-Z]+")\)`)
	call      = regexp.MustCompile(`^\$util\.(urlEncode|base64Encode)\((.*)\)$`)
)

// Render expands a request template as API Gateway does, and parses the result as the form that SQS
// receives. It supports only the VTL that our template uses, and panics on anything else.
func Render(template string, context map[string]string, body string) url.Values {
	var value func(expr string) string
	value = func(expr string) string {
		if m := call.FindStringSubmatch(expr); m != nil {
			if m[1] == "urlEncode" {
				return url.QueryEscape(value(m[2]))
			}
			return base64.StdEncoding.EncodeToString([]byte(value(m[2])))
		}
		if expr == `"$!input.body"` {
			return body
		}
		v, ok := context[strings.TrimSuffix(strings.TrimPrefix(expr, `"$context.`), `"`)]
		if !ok {
			panic(fmt.Sprintf("template refers to %s", expr))
		}
		return v
	}
	out := reference.ReplaceAllStringFunc(template, value)
	if strings.ContainsAny(out, "$#\n") {
		panic("template uses unsupported VTL: " + out)
	}
	form, err := url.ParseQuery(out)
	if err != nil {
		panic(err)
	}
	return form
}
