package skald

import (
	"strings"
	"testing"
)

func pastedForms(t testing.TB) (q PairingQR, code, link string) {
	q = PairingQR{RelayURL: "wss://relay.example/v1/ws", AgentKey: PublicKey{1}, AgentExchange: ExchangeKey{2}, Token: PairingToken{3}}
	q.Namespace = NamespaceOf(q.AgentKey)
	doc, err := q.Marshal()
	if err != nil {
		t.Fatal(err)
	}
	if link, err = q.Link("https://relay.example/app/", "Ana & Co."); err != nil {
		t.Fatal(err)
	}
	return q, string(doc), link
}

func TestPastedPairingCodes(t *testing.T) {
	want, code, link := pastedForms(t)
	wrap := func(text, between string) (wrapped string) {
		for ; len(text) > 61; text = text[61:] {
			wrapped += text[:61] + between
		}
		return wrapped + text
	}
	for text, name := range map[string]string{code: "", link: "Ana & Co."} {
		for _, pasted := range []string{
			text, text + ".", `"` + text + `"`, "'" + text + "'.", "“" + text + "”", "<" + text + ">", "(" + text + ")", "```\n" + text + "\n```",
			"Here is the code: " + text + "\n", "\ufeff" + text + "\r\n", wrap(text, "\n"), wrap(text, "\r\n    "), wrap(text, " "),
			wrap(text, "\u200b"), "> " + wrap(text, "\n> "), strings.ReplaceAll(text, "&", "&amp;"),
			strings.ReplaceAll(text, `"`, "”"), strings.ReplaceAll(text, `"`, `\"`),
		} {
			if got, computer, err := ParsePairingLink(pasted); got != want || computer != name || err != nil {
				t.Errorf("ParsePairingLink(%q) = %q, %v, want the original code and name", pasted, computer, err)
			}
		}
		for _, bad := range []string{text[:len(text)/2], text[:100] + text[108:], text + "\n" + text} {
			if _, _, err := ParsePairingLink(bad); err == nil {
				t.Errorf("ParsePairingLink(%q) succeeded, want an error", bad)
			}
		}
	}
}

func FuzzPastedPairingCode(f *testing.F) {
	_, code, link := pastedForms(f)
	f.Add("'" + code + "'.")
	f.Add("<" + link + ">")
	f.Fuzz(func(t *testing.T, text string) {
		if q, _, err := ParsePairingLink(text); err == nil && q.check() != nil {
			t.Errorf("%q gives an invalid code", text)
		}
	})
}
