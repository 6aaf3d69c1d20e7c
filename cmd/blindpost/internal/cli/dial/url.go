package dial

import (
	"errors"
	"net/netip"
	"net/url"
	"strconv"
	"strings"

	"blindpost/internal/util/textfile"
	"blindpost/shared/client/skald"
)

// RelayURL returns the WebSocket URL of a relay from the way a person has written it. Every
// command reads --relay with it.
//
// A wss:// URL with a path names the endpoint itself. An https:// URL or a bare host is the
// address of the relay in a browser, possibly below a proxy's sub-path or with /app/ at its
// end, and gets the path of the endpoint. http:// becomes ws://, which the caller may
// refuse. No error quotes the text, which may hold a password.
func RelayURL(text string) (*url.URL, error) {
	text = textfile.Unquote(text)
	if a, err := netip.ParseAddr(text); err == nil && a.Is6() {
		text = "[" + text + "]"
	}
	if !strings.Contains(text, "://") {
		text = "https://" + strings.TrimPrefix(text, "//")
	}
	u, err := url.Parse(text)
	if err != nil {
		return nil, errors.New("invalid relay URL: it must look like wss://relay.example.org")
	}
	scheme := map[string]string{"wss": "wss", "https": "wss", "ws": "ws", "http": "ws"}[u.Scheme]
	port, portErr := strconv.ParseUint(u.Port(), 10, 16)
	switch {
	case scheme == "":
		return nil, errors.New("the relay URL must begin with wss:// or https://")
	case u.Hostname() == "":
		return nil, errors.New("the relay URL has no host")
	case u.User != nil:
		return nil, errors.New("the relay URL must not contain a user name or password")
	case strings.HasSuffix(u.Host, ":") || strings.HasPrefix(u.Path, "//"):
		return nil, errors.New("the relay URL has a misplaced colon or slash: it must look like wss://relay.example.org")
	case u.Port() != "" && (portErr != nil || port == 0):
		return nil, errors.New("the port of the relay must be from 1 to 65535")
	}
	if !strings.Contains(u.Host, "%") { // the zone of an IPv6 address is case-sensitive
		u.Host = strings.ToLower(u.Host)
	}
	u.Path = endpointPath(u, scheme != u.Scheme)
	u.Scheme = scheme
	u.Fragment = ""
	return u, nil
}

func endpointPath(u *url.URL, fromBrowser bool) string {
	path := strings.TrimRight(u.Path, "/")
	switch {
	case path == "":
		return skald.DefaultPath
	case strings.HasSuffix(path, skald.DefaultPath):
		return path
	case strings.Contains(u.Host, ".execute-api."): // API Gateway takes its stage and no path behind it
		return path
	case !fromBrowser:
		return u.Path
	}
	for _, page := range []string{"/app", "/try"} {
		if base, ok := strings.CutSuffix(path, page); ok {
			return base + skald.DefaultPath
		}
	}
	return path + skald.DefaultPath
}

// NormalizeRelay replaces the value of a flag by its [RelayURL], unless it is empty.
func NormalizeRelay(flag string, value *string) error {
	if *value == "" {
		return nil
	}
	u, err := RelayURL(*value)
	if err != nil {
		return errors.New("--" + flag + ": " + err.Error())
	}
	*value = u.String()
	return nil
}

// SameRelay reports whether two URLs are spellings of one relay. A stored URL may be from a release that kept it as
// it was typed.
func SameRelay(a, b string) bool {
	return NormalizeRelay("relay", &a) == nil && NormalizeRelay("relay", &b) == nil && a == b
}

// IsTrial reports whether the URL of a relay or its app is plain HTTP on loopback, like that of `make run`.
func IsTrial(address string) bool {
	u, err := RelayURL(address)
	return err == nil && u.Scheme == "ws" && IsLoopback(u.Hostname())
}
