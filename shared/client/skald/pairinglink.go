package skald

import (
	"encoding/base64"
	"errors"
	"net/url"
	"strings"
)

// Link returns the link that pairs the web app at appURL. The code is in the fragment, which a browser
// sends to no server. computer is the name under which the app lists the agent. The link holds the
// pairing token: show it, do not log it.
func (q PairingQR) Link(appURL, computer string) (string, error) {
	code, err := q.Marshal()
	if err != nil {
		return "", err
	}
	// %20, because only some decoders read a plus as a space.
	name := strings.ReplaceAll(url.QueryEscape(computer), "+", "%20")
	if rest, ok := strings.CutSuffix(name, "."); ok {
		name = rest + "%2E" // a trailing full stop would be mistaken for the end of a sentence
	}
	return appURL + "#pair=" + base64.RawURLEncoding.EncodeToString(code) + "&name=" + name, nil
}

// ParsePairingLink reads what [PairingQR.Link] has made, or a bare code as [ParsePairingQR] does.
// Either may be in quotes, wrapped over lines, or followed by punctuation.
func ParsePairingLink(link string) (q PairingQR, computer string, err error) {
	link = pastedCode(link)
	_, fragment, isLink := strings.Cut(link, "#")
	if strings.HasPrefix(link, "{") || (!isLink && !strings.Contains(link, "://")) {
		q, err = ParsePairingQR([]byte(link))
		return q, "", err
	}
	if strings.HasPrefix("#"+fragment, shortMarker) {
		return PairingQR{}, "", errors.New("failed to read pairing link: only the web app reads the link in the QR code; use the printed one")
	}
	values, err := url.ParseQuery(fragment)
	if err != nil || len(values["pair"]) != 1 || strings.Contains(fragment, "#pair=") {
		return PairingQR{}, "", errors.New("failed to read pairing link: it must have exactly one code, after #pair=")
	}
	code, err := base64.RawURLEncoding.DecodeString(strings.TrimRight(values.Get("pair"), "="))
	if err != nil {
		return PairingQR{}, "", errors.New("failed to read pairing link: its code is truncated or damaged")
	}
	if q, err = ParsePairingQR(code); err != nil {
		return PairingQR{}, "", err
	}
	return q, values.Get("name"), nil
}
