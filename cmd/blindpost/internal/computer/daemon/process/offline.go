package process

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
	"blindpost/cmd/blindpost/internal/computer/daemon/statefile"
	"blindpost/internal/app/inbox"
)

// This file warns commands when the background process cannot reach the relay, and names the cause. Timestamps that
// must survive a restart are stored as the modification times of empty files, which need no space on a full disk.

const (
	// proxyMissing says that the caller has no proxy, although the last connection went through one.
	proxyMissing inbox.Problem = "proxy_missing"
	// outboxStalled says that the relay refuses this computer, or that the outbox has been unable to send for stalledAfter.
	outboxStalled inbox.Problem = "outbox_stalled"

	cannotBeSent = "the notification is queued, but cannot be sent: "

	stalledAfter = time.Hour
	// warnEvery limits the first two warnings, because cron mails any output.
	warnEvery = 24 * time.Hour
)

// stalledFile returns the file whose time says when the first notification was queued since the last connection. The
// outbox cannot supply that time, because a notification may replace an earlier one.
func stalledFile(p statefile.Place) string { return filepath.Join(p.RunDir(), "stalled") }

// noteConnected records a new connection, and the proxy through which it goes, if any.
func (s *server) noteConnected() {
	s.link.attemptEnded(nil)
	_ = os.Remove(stalledFile(s.place)) // usually neither exists
	_ = os.Remove(s.place.SlowProbeFile())
	proxy := s.routes.lastProxy()
	if proxy == s.storedConfig().Proxy {
		return
	}
	if err := s.changeConfig(func(c *statefile.Config) { c.Proxy = proxy }); err != nil {
		slog.Warn("failed to save the proxy's host", "error", err)
	}
}

func (s *server) storedConfig() statefile.Config {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.config
}

// missingProxy returns the advice for a caller that lacks the proxy of the last connection, or "".
func (s *server) missingProxy(network ipc.Network) string {
	conf := s.storedConfig()
	hasNone := network.ProxyFor(conf.Relay) == ""
	if !hasNone || conf.Proxy == "" || s.link.reachability() != ipc.RelayUnreachable {
		return ""
	}
	return fmt.Sprintf("the relay was last reached through the proxy %s, and this command uses none: set %s_PROXY for it",
		terminal.SanitizeLine(conf.Proxy), strings.ToUpper(ipc.HealthURL(conf.Relay).Scheme))
}

// explainOffline adds to the failure of a call the relay's address, and what its caller's proxy and flags have to do with it.
func (s *server) explainOffline(c caller, call ipc.Call, f ipc.Failure) *ipc.Failure {
	relay := s.storedConfig().Relay
	pair, isPair := call.(*ipc.PairCall)
	if isPair {
		relay = pair.Settings.Relay
	}
	f.Text = withRelayAddress(f.Text, relay)
	network := call.Header().Network
	if !f.Unavailable {
		return &f
	}
	if isPair && pair.Introduction == nil {
		f.AdviseTrustFlags()
	}
	proxy := network.ProxyFor(relay)
	advice := s.missingProxy(network)
	switch {
	case proxy != "" && s.link.reachability() != ipc.RelayReached && !strings.Contains(f.Text, proxy):
		f.Text += "; the connection goes through the proxy " + terminal.SanitizeLine(proxy)
	case advice == "":
	case ipc.Sends(call):
		s.warnDaily(c, proxyMissing, advice)
	default: // a person is looking for the cause
		f.Text += "; " + advice
	}
	return &f
}

// whyDown is [link.whyDown] with the relay's address.
func (s *server) whyDown() string {
	return withRelayAddress(s.link.whyDown(), s.storedConfig().Relay)
}

// describe is [ipc.Describe], but names a missing connection as the cause of a delay.
func (s *server) describe(w inbox.Warning, phone statefile.Phone) string {
	if w.Problem == inbox.Delayed {
		w.Reason = s.whyDown()
	}
	return ipc.Describe(s.place, w, phone)
}

// warnIfStalled warns the caller of a queued notification that the outbox cannot send.
func (s *server) warnIfStalled(c caller, network ipc.Network, outbox inbox.OutboxStatus) {
	if outbox.Waiting == 0 {
		return
	}
	since := outbox.Oldest
	cause := s.whyDown()
	if cause != "" {
		if info, err := os.Stat(stalledFile(s.place)); err != nil {
			touch(stalledFile(s.place))
		} else if info.ModTime().Before(since) {
			since = info.ModTime()
		}
	} else if outbox.Refusal != "" {
		cause = "the relay refuses a notification: " + terminal.SanitizeLine(outbox.Refusal)
	}
	if advice := s.missingProxy(network); advice != "" {
		s.warnDaily(c, proxyMissing, cannotBeSent+advice)
	} else if cause != "" && time.Since(since) >= stalledAfter {
		s.warnDaily(c, outboxStalled, fmt.Sprintf("the outbox holds %s, and has been unable to send since %s, because %s",
			terminal.Plural(outbox.Waiting, "notification"), since.Local().Format("2006-01-02 15:04"), cause))
	}
}

// warnDaily gives a warning, unless any caller of this state has had it within [warnEvery].
func (s *server) warnDaily(c caller, problem inbox.Problem, text string) {
	if s.claimDailyWarning(string(problem)) {
		c.reply(ipc.Reply{Warning: &ipc.Warning{Problem: problem, Text: text}})
	}
}

// claimDailyWarning reports whether no caller of this state has had the named warning within [warnEvery]. If so, it
// records that this one gets it.
func (s *server) claimDailyWarning(name string) bool {
	stamp := filepath.Join(s.place.RunDir(), "warned-"+name)
	s.mu.Lock()
	defer s.mu.Unlock()
	if statefile.IsRecent(stamp, warnEvery) {
		return false
	}
	touch(stamp)
	return true
}

// touch creates an empty file, or sets its time to the present.
func touch(path string) {
	if os.WriteFile(path, nil, 0o600) == nil {
		_ = os.Chtimes(path, time.Time{}, time.Now()) // most systems have just done that
	}
}
