package ask

import (
	"bufio"
	"cmp"
	"context"
	"encoding/pem"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/url"
	"os"
	"strings"
	"time"
	"unicode/utf8"

	"blindpost/cmd/blindpost/internal/askd"
	"blindpost/cmd/blindpost/internal/certs"
	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/dial"
	"blindpost/cmd/blindpost/internal/terminal"
	"blindpost/shared/client/skald"
)

const pairAbout = `Pair a phone with this computer, for ask, notify and hook: scan the code, then compare
the digits. The relay and how to trust it are stored, so the other commands, and the
next pair, need no flags.`

type pairCommand struct {
	*command
	screen           *terminal.Screen
	flags            askd.Settings // but for CA
	ca, name, appURL string
	code, yes        bool
	// stopQR ends the wait for a window that is wide enough.
	stopQR func()
}

func newPair(e cli.Env) *pairCommand {
	c := &pairCommand{command: newCommand(e, "pair", "[flags]", pairAbout), stopQR: func() {}}
	c.StringVar(&c.flags.Relay, "relay", "", "`url` of the relay (default: the stored one, at first "+dial.DefaultRelay+")")
	c.StringVar(&c.flags.PublicURL, "public-url", "", "`url` under which phones reach the relay (default: as --relay)")
	c.StringVar(&c.ca, "ca", "", "PEM `file` with a certificate to trust besides those of the system; `blindpost serve` puts its own into blindpost-data/tls/"+certs.SelfSignedPublic)
	c.BoolVar(&c.flags.Insecure, "insecure", false, "accept any certificate of the relay, until --insecure=false or --ca is given")
	c.StringVar(&c.flags.Computer, "computer", "", "`name` of this computer on the phone (default: the stored one, at first the host name)")
	c.StringVar(&c.name, "name", "", "`name` of the phone (default: what it calls itself)")
	c.StringVar(&c.appURL, "app-url", "", "`url` of the web app, if it is not the relay's /app/")
	c.BoolVar(&c.code, "code", false, "show Skald's JSON code instead of the link, for a Skald app")
	c.BoolVar(&c.yes, "yes", false, "let the phone in without comparing the digits; this trusts the relay with the keys")
	return c
}

// PairFlags are the flags of `blindpost pair`.
func PairFlags() *flag.FlagSet { return newPair(cli.Env{}).FlagSet }

// RunPair is `blindpost pair`.
func RunPair(ctx context.Context, e cli.Env, args []string) int {
	c := newPair(e)
	if err := c.parseFlags(args); err != nil {
		return c.misuse(err)
	}
	if err := c.check(); err != nil {
		return c.misuse(err)
	}
	c.screen = terminal.NewScreen(e, "")
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if err := c.pair(ctx); err != nil {
		return c.fail(1, err)
	}
	return 0
}

func (c *pairCommand) check() error {
	for flag, name := range map[string]string{"name": c.name, "computer": c.flags.Computer} {
		if c.given(flag) && (name == "" || name != terminal.SanitizeLine(name) || utf8.RuneCountInString(name) > askd.MaxName) {
			return fmt.Errorf("--%s is one line of 1 to %d printable characters", flag, askd.MaxName)
		}
	}
	if c.given("relay") && c.flags.Relay == "" {
		return errors.New("--relay is empty")
	}
	if err := errors.Join(dial.NormalizeRelay("relay", &c.flags.Relay), dial.NormalizeRelay("public-url", &c.flags.PublicURL)); err != nil {
		return err
	}
	if !c.given("app-url") {
		return nil
	}
	if c.code {
		return errors.New("--code shows no link, so it takes no --app-url")
	}
	u, err := url.Parse(c.appURL)
	if err != nil || u.Host == "" || strings.Contains(c.appURL, "#") || u.Scheme != "https" && (u.Scheme != "http" || !dial.IsLoopback(u.Hostname())) {
		return errors.New("--app-url begins with https:// and has no #")
	}
	return nil
}

// settings are the stored ones with the flags applied. Trust in one relay does not pass to another.
func (c *pairCommand) settings(s askd.Settings) (askd.Settings, error) {
	if relay := cmp.Or(c.flags.Relay, s.Relay, dial.DefaultRelay); !sameRelay(relay, s.Relay) {
		s = askd.Settings{Relay: relay, Computer: s.Computer}
	}
	if c.given("ca") || c.given("insecure") {
		s.CA, s.Insecure = "", c.flags.Insecure
	}
	if c.given("public-url") {
		s.PublicURL = c.flags.PublicURL
	}
	host, _ := os.Hostname()
	s.Computer = cmp.Or(c.flags.Computer, s.Computer, host, "computer")
	if c.ca == "" {
		return s, nil
	}
	roots, err := dial.ReadRoots(c.ca)
	for _, root := range roots {
		s.CA += string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: root.Raw}))
	}
	return s, err
}

// sameRelay reports whether two URLs are spellings of one relay. A stored URL may be from a
// release that kept it as it was typed.
func sameRelay(a, b string) bool {
	return dial.NormalizeRelay("relay", &a) == nil && dial.NormalizeRelay("relay", &b) == nil && a == b
}

// appOf is where a relay serves the app.
func appOf(relay string) string {
	base, _, _ := strings.Cut(strings.TrimPrefix(relay, "ws"), "?")
	return "http" + strings.TrimSuffix(strings.TrimSuffix(base, "/"), skald.DefaultPath) + "/app/"
}

func (c *pairCommand) pair(ctx context.Context) error {
	place, err := askd.Find(c.state)
	if err != nil {
		return err
	}
	s, err := place.Settings()
	if err != nil {
		return err
	}
	if s, err = c.settings(s); err != nil {
		return err
	}
	conn, err := place.Open(ctx, c.env.Environ, askd.Call{Op: askd.OpPair, Settings: s, Name: c.name})
	if err != nil {
		return err
	}
	defer conn.Close()
	var typed <-chan typedLine
	if !c.yes {
		typed = readLines(ctx, c.env.Stdin)
	}
	for {
		r, err := conn.Next()
		c.stopQR()
		switch {
		case err != nil:
		case r.Done:
			c.screen.Print("Paired with %s.", r.Phone)
			c.screen.Note("Try it: blindpost ask \"Does this reach you?\"")
			if c.code {
				c.screen.Note("If your phone shows that card, its keys are right. If not, remove it at once with `blindpost phones remove`.")
			}
			return nil
		case r.Pairing != nil:
			err = conn.Send(askd.Verdict{Allow: c.compare(ctx, *r.Pairing, typed)})
		default:
			err = c.show(r, s)
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err != nil {
			return err
		}
	}
}

func (c *pairCommand) show(r askd.Reply, s askd.Settings) error {
	qr, err := skald.ParsePairingQR([]byte(r.Code))
	if err != nil {
		return err
	}
	text, hint := r.Code, "Scan this with a Skald app, or paste this line there:"
	if !c.code {
		if text, err = qr.Link(cmp.Or(c.appURL, appOf(qr.RelayURL)), s.Computer); err != nil {
			return err
		}
		hint = "Scan this with the phone's camera, or open this link there:"
	}
	c.stopQR = c.screen.ShowQROnceItFits(text)
	c.screen.Note("%s\n", hint)
	c.screen.Print("%s", text)
	c.screen.Note("\nIt lets one phone in, until %s.", r.Expires.Local().Format("15:04"))
	if u, err := url.Parse(qr.RelayURL); err == nil && dial.IsLoopback(u.Hostname()) {
		c.screen.Warn("A relay on localhost cannot ring a phone: only a browser on this computer reaches it. Give --relay wss://NAME, or --public-url.")
	}
	if s.PublicURL == "" && (s.CA != "" || s.Insecure) {
		c.screen.Warn("A relay with a self-signed certificate cannot ring a phone: browsers allow push only with a certificate that the phone trusts.")
	}
	if s.Insecure {
		c.screen.Warn("Careful, --insecure is stored: anybody could pretend to be the relay, see who talks and hold requests back.")
	}
	return nil
}

// compare reports whether the phone may come in.
func (c *pairCommand) compare(ctx context.Context, p askd.Pairing, typed <-chan typedLine) bool {
	if c.yes && p.Former == "" {
		return true
	}
	if p.Former != "" {
		c.screen.Warn("Careful: this phone was removed or turned away before, so its digits have to be compared.")
	}
	if c.yes {
		typed = readLines(ctx, c.env.Stdin)
	}
	if c.code {
		c.screen.Note("A Skald app shows no digits: let it in, and check its keys with a first request.")
	}
	asked := time.Now()
	c.screen.Print("A phone wants in. Compare these digits with those that it shows:\n\n    %s\n\nAre they the same: y or n?", p.Digits)
	for {
		var l typedLine
		var more bool
		select {
		case l, more = <-typed:
		case <-ctx.Done():
			return false
		}
		switch text := strings.ToLower(strings.Join(strings.Fields(l.text), "")); {
		case !more:
			c.screen.Warn("The input has ended without an answer. --yes pairs without comparing.")
			return false
		case l.at.Before(asked):
			c.screen.Warn("What was typed before the question does not count: y or n?")
		case text == "y" || text == "yes" || text == strings.ReplaceAll(p.Digits, " ", ""):
			return true
		case text == "n" || text == "no":
			return false
		default:
			c.screen.Warn("Are the digits the same: y or n?")
		}
	}
}

type typedLine struct {
	text string
	at   time.Time
}

// maxTypedAhead bounds the lines that wait for the question. More end the input, so that `yes` answers nothing.
const maxTypedAhead = 64

// readLines reads from the start, so that it knows which lines came before the question.
func readLines(ctx context.Context, r io.Reader) <-chan typedLine {
	lines := make(chan typedLine, maxTypedAhead)
	go func() {
		defer close(lines)
		for s := bufio.NewScanner(r); s.Scan() && ctx.Err() == nil && len(lines) < cap(lines); {
			lines <- typedLine{s.Text(), time.Now()}
		}
	}()
	return lines
}
