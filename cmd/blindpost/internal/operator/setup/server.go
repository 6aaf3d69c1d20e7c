package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"blindpost/cmd/blindpost/internal/cli/dial"
	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/internal/util/shellquote"
	"blindpost/shared/client/skald"
	"blindpost/shared/settings"
)

const (
	defaultHTTPSPort = 443
	// serverWait is how long the user has to run the commands on the server.
	serverWait = 30 * time.Minute
)

// guideToServer prints what to run on a server, and waits for the relay there.
func (s *setup) guideToServer(ctx context.Context) (relay, error) {
	host, err := s.serverHost(ctx)
	if err != nil {
		return relay{}, err
	}
	port := cmp.Or(s.httpsPort, defaultHTTPSPort)
	r := relay{url: relayAt(host, port), admitAt: "on the server"}
	if err := s.checkMove(ctx, r.url); err != nil {
		return relay{}, err
	}
	s.warnIfUnstable(r.url)
	if ip, err := netip.ParseAddr(host); err == nil && (!ip.IsGlobalUnicast() || ip.IsPrivate()) {
		s.screen.Warn("%s is not a public address, so Let's Encrypt will not certify it.", host)
	}
	ports := "port 443"
	if port != defaultHTTPSPort {
		ports = fmt.Sprintf("ports 80 and %d", port)
	}
	s.say("Open %s of the server to the internet. Copy the Blindpost package for its processor there; it comes with the archives, or from `make release`. "+
		"Then run this line in that folder. It replaces the relay's settings file and keeps a copy. "+
		"The relay accepts the terms of Let's Encrypt to get its certificate, and admits only this computer.", ports)
	s.command(serverCommand(serverSettings(host, port, s.id)))
	s.say("Waiting for %s. You can also press Ctrl-C, and run this command again later.", r.url)
	ready, err := s.readiness(r.url, "")
	if err != nil {
		return relay{}, err
	}
	if err := s.await(ctx, serverWait, ready); err != nil {
		return relay{}, fmt.Errorf("gave up waiting for the relay: %w. To see its log on the server:%s", err, terminal.OnOwnLine("sudo journalctl -u blindpost"))
	}
	return r, s.check(ctx, r)
}

// serverCommand is one line, because sudo would take the later lines of a paste for its password.
func serverCommand(settingsFile string) string {
	var write strings.Builder
	write.WriteString(`printf '%s\n'`)
	for line := range strings.Lines(settingsFile) {
		write.WriteString(" " + shellquote.Word(strings.TrimSuffix(line, "\n")))
	}
	return strings.Join([]string{
		`sudo sh -c 'if command -v dpkg >/dev/null; then dpkg -i blindpost_*.deb; else rpm -U --replacepkgs blindpost-*.rpm; fi'`,
		write.String() + " | sudo install --backup=numbered -m 644 /dev/stdin /etc/blindpost/blindpost.yaml",
		"sudo systemctl enable blindpost",
		"sudo systemctl restart blindpost",
	}, " && ")
}

func (s *setup) serverHost(ctx context.Context) (string, error) {
	if s.address != "" {
		return readHost(s.address)
	}
	for {
		answer, err := s.ask(ctx, "What is the server's domain or public IP address?", "--address")
		if err != nil {
			return "", err
		}
		host, err := readHost(answer)
		if err == nil {
			return host, nil
		}
		s.screen.Warn("%v.", err)
	}
}

// readHost accepts what acme-domain does, also if it was copied as a URL.
func readHost(text string) (string, error) {
	wrong := errors.New("the address of a server must be a domain such as relay.example.org, or an IP address, without a port")
	u, err := dial.RelayURL(text)
	if err != nil || u.Port() != "" || u.Path != skald.DefaultPath || u.RawQuery != "" {
		return "", wrong
	}
	v := settings.For(settings.Binary, settings.Flag)
	if err := v.Set("", settings.Flag, settings.ACMEDomains.Name, u.Hostname()); err != nil || len(settings.ACMEDomains.Of(v)) != 1 {
		return "", wrong
	}
	return settings.ACMEDomains.Of(v)[0], nil
}

// relayAt is the URL of a relay at the root of a host.
func relayAt(host string, port int) string {
	return "wss://" + strings.TrimSuffix(net.JoinHostPort(host, strconv.Itoa(port)), ":443") + skald.DefaultPath
}

func serverSettings(host string, port int, id string) string {
	text := fmt.Sprintf("listen: \":%d\"\nacme-domain: %q\n", port, host)
	if port != defaultHTTPSPort {
		text += "acme-http-listen: \":80\"\n" // an authority validates on 443 or 80 only
	}
	return text + admissionSettings(id)
}

func admissionSettings(id string) string { return "admission: list\nadmitted: " + id + "\n" }
