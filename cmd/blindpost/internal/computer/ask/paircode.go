package ask

import (
	"context"
	"html"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/cli/dial"
	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/cmd/blindpost/internal/computer/daemon/statefile"
	"blindpost/cmd/blindpost/internal/operator/localrelay"
	"blindpost/shared/client/skald"
)

// This file shows the pairing code, which is the data that a phone needs in order to pair. It is printed as a link to
// the web app, or with --code as JSON, and drawn as a QR code. A short link makes a smaller QR code, but not every app
// can read it.

const (
	// appProbeTimeout is how long the code waits for the app's page. It allows for a cold start of Lambda.
	appProbeTimeout = 10 * time.Second
	maxAppPage      = 256 << 10 // bytes
	// minShortName is the least number of characters to which a code cuts the computer's name.
	minShortName = 4
)

// appOf is where a relay serves the app.
func appOf(relay string) string {
	base, _, _ := strings.Cut(strings.TrimPrefix(relay, "ws"), "?")
	return "http" + strings.TrimSuffix(strings.TrimSuffix(base, "/"), skald.DefaultPath) + "/app/"
}

// show prints the link and the warnings, and then the QR code, so that nothing pushes it out of the window. A link that
// only this computer can open gets no QR code, which would push the link itself out.
func (c *pairCommand) show(ctx context.Context, code string, expires time.Time, s statefile.Settings) error {
	qr, err := skald.ParsePairingQR([]byte(code))
	if err != nil {
		return err
	}
	texts := []string{code}
	hint := "Scan the code with a Skald app, or paste this line there:"
	caption := "Scan this with a Skald app."
	destination := qr.RelayURL
	if !c.code {
		app := s.AppURL
		if app == "" {
			app = appOf(qr.RelayURL)
		}
		destination = app
		if texts[0], err = qr.Link(app, s.Computer); err != nil {
			return err
		}
		hint = "Scan the code with the phone's camera, or open this link there:"
		caption = "Scan this with the phone's camera, or open the link above."
	}
	if isLocal(qr.RelayURL) {
		c.screen.Note("Only this computer reaches a relay on localhost. For a real phone, give --relay or --public-url, or run:%s",
			terminal.OnOwnLine(terminal.Command("setup")))
	}
	if isLocal(destination) {
		hint = c.localHint(destination)
	}
	c.screen.Note("%s\n", hint)
	c.screen.Print("%s", texts[0])
	expiry := "It lets one phone in, until " + expires.Local().Format("15:04") + "."
	c.screen.Note("\n%s", expiry)
	caption += "\n\n" + expiry
	for i, warning := range append(pairingWarnings(qr.RelayURL, s), c.ownRelayWarnings(ctx, s)...) {
		c.screen.Warn("%s", warning)
		if i == 0 {
			caption += "\n\nScroll up and read the warning first."
		}
	}
	if isLocal(destination) {
		return nil
	}
	if !c.code && c.screen.Draws() {
		app, _, _ := strings.Cut(texts[0], "#")
		if page, ok := readsShortLinks(ctx, c.Env, app, qr.RelayURL, s); ok {
			if short := shortLinks(qr, page, s.Computer); len(short) > 0 {
				texts = short
			}
		}
	}
	c.stopQR = c.screen.ShowQRLast(texts, caption)
	return nil
}

// localHint says what to do with a code that leads to this computer.
func (c *pairCommand) localHint(destination string) string {
	switch {
	case c.code:
		return "Paste this line into a Skald app on this computer:"
	case dial.IsTrial(destination):
		return "This pairing is only for a trial, because another program could later serve that port.\n\n" +
			"Open this link in a browser here, and allow notifications after pairing:"
	}
	return "Open this link in a browser here, and keep the page on the screen:"
}

// isLocal reports whether a relay or its app is that of a trial, or has the name that a first `blindpost serve` gives
// it. A browser on this computer then plays the phone.
func isLocal(address string) bool {
	u, err := url.Parse(address)
	return err == nil && (strings.EqualFold(u.Hostname(), "localhost") || dial.IsTrial(address))
}

func pairingWarnings(relay string, s statefile.Settings) (warnings []string) {
	if u, err := url.Parse(relay); err == nil && dial.IsLoopback(u.Hostname()) && !isLocal(relay) {
		warnings = append(warnings, "A relay on localhost cannot ring a phone: only a browser on this computer reaches it. Give --relay wss://NAME, or run `pair` with --public-url.")
	}
	if s.PublicURL == "" && (s.CA != "" || s.Insecure) && !isLocal(relay) {
		warnings = append(warnings, "A relay with a self-signed certificate cannot ring a phone: browsers allow push only with a certificate that the phone trusts.")
	}
	if s.Insecure {
		warnings = append(warnings, "Careful, --insecure is stored: anybody could pretend to be the relay, see who is talking and withhold requests.")
	}
	for _, address := range []string{relay, s.AppURL} {
		if u, err := url.Parse(address); err == nil {
			if w := dial.UnstableAddress(u.Hostname()); w != "" && !slices.Contains(warnings, w) {
				warnings = append(warnings, w)
			}
		}
	}
	return warnings
}

// shortLinks returns short links with less and less of the computer's name, which the phone only proposes.
// There are none for a code that has no short form.
func shortLinks(qr skald.PairingQR, app, computer string) (links []string) {
	first, _, _ := strings.Cut(computer, ".")
	names := []string{computer}
	for name := []rune(first); len(name) >= minShortName; name = name[:len(name)-1] {
		names = append(names, strings.TrimRight(string(name), " -_"))
	}
	for _, name := range append(names, "") {
		if link, err := qr.ShortLink(app, name); err == nil {
			links = append(links, link)
		}
	}
	return links
}

// readsShortLinks reports whether the app's page says that it reads short links and has this relay for its
// own. It also returns the page's URL. The link is not redirected: a redirect counts only if it adds a slash.
func readsShortLinks(ctx context.Context, e cli.Env, app, relay string, s statefile.Settings) (string, bool) {
	ctx, cancel := context.WithTimeout(ctx, appProbeTimeout)
	defer cancel()
	trust, err := s.TLS()
	if err != nil {
		return "", false
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, app, nil)
	if err != nil {
		return "", false
	}
	client := &http.Client{Transport: &http.Transport{Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true, TLSClientConfig: trust}}
	if own, _ := localrelay.Load(e); own.URL == relay && s.AppURL == "" {
		client.Transport = own
	}
	response, err := client.Do(request)
	if err != nil {
		return "", false
	}
	defer response.Body.Close()
	final := response.Request.URL
	page, err := io.ReadAll(io.LimitReader(response.Body, maxAppPage))
	redirected := final.String() != app && final.String() != app+"/"
	if err != nil || response.StatusCode != http.StatusOK || redirected {
		return "", false
	}
	if !slices.Contains(strings.Fields(metaContent(page, "pairing-links")), "short-1") {
		return "", false
	}
	own := metaContent(page, "relay")
	if own == "" {
		own = "ws" + strings.TrimPrefix(final.ResolveReference(&url.URL{Path: ".." + skald.DefaultPath}).String(), "http")
	}
	return final.String(), dial.SameRelay(own, relay)
}

// metaContent reads a meta element in the form that the app's index.html has.
func metaContent(page []byte, name string) string {
	if found := regexp.MustCompile(`<meta name="` + name + `" content="([^"]*)">`).FindSubmatch(page); found != nil {
		return html.UnescapeString(string(found[1]))
	}
	return ""
}
