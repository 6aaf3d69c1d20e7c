// Package webpush sends Web Push (RFC 8030), encrypted for the browser (RFC 8291) and signed with
// the relay's VAPID key (RFC 8292). It needs no account: the key is made at its first use and kept
// in the table.
//
// A client chooses the URL that is posted to. So a Sender posts only to the push services of the
// known browsers and to hosts that the operator has listed, only over HTTPS, follows no redirect, and
// reaches a private address only at a listed host. No error holds any part of a subscription.
package webpush

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/netip"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"blindpost/shared/push"
	"blindpost/shared/settings"
	"blindpost/shared/table"
)

const (
	provider = "Web Push"
	timeout  = 15 * time.Second
	// connsPerHost matters for push services without HTTP/2.
	connsPerHost = 16
	// defaultTTL applies to a notification that has no TTL.
	defaultTTL = 24 * time.Hour
	// maxTTL is the longest that Google keeps a push.
	maxTTL = 28 * 24 * time.Hour
)

// Options are the settings of a Sender. The zero value is ready for use.
type Options struct {
	// Subject tells a push service whom to contact: a mailto: or https: URL.
	Subject string
	// Hosts are allowed beside the push services of browsers, as HOST (port 443) or HOST:PORT. They
	// may have private addresses.
	Hosts []string
	// Idle is how long an unused connection is kept; default an hour.
	Idle time.Duration

	// The rest is for tests; the defaults are those of the system. No proxy is used with Dial.
	RootCAs *x509.CertPool
	Dial    push.Dial
	Lookup  func(ctx context.Context, host string) ([]netip.Addr, error)
	Now     func() time.Time
	Random  io.Reader
}

// OptionsFrom reads the settings; nil if Web Push is off.
func OptionsFrom(v settings.Values) *Options {
	if !settings.WebPush.Of(v) {
		return nil
	}
	return &Options{Subject: settings.WebPushSubject.Of(v), Hosts: settings.WebPushHosts.Of(v)}
}

// Sender is a [push.WebSender].
type Sender struct {
	o      Options
	client *http.Client
	vapid  vapid
}

var _ push.WebSender = (*Sender)(nil)

// New returns a sender that keeps its key in t. It does not read the table or connect yet.
func New(t table.Table, o Options) *Sender {
	o.Subject = cmp.Or(o.Subject, settings.WebPushSubject.Of(settings.Defaults()))
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Random == nil {
		o.Random = rand.Reader
	}
	ownNetwork := o.Dial != nil
	if !ownNetwork {
		o.Dial = (&net.Dialer{Timeout: 5 * time.Second, KeepAlive: 30 * time.Second}).DialContext
	}
	if o.Lookup == nil {
		o.Lookup = func(ctx context.Context, host string) ([]netip.Addr, error) {
			return net.DefaultResolver.LookupNetIP(ctx, "ip", host)
		}
	}
	s := &Sender{o: o, vapid: vapid{table: t, subject: o.Subject, now: o.Now, random: o.Random}}
	s.client = push.NewClient(o.RootCAs, s.dial, o.Idle, timeout, connsPerHost)
	if ownNetwork {
		s.client.Transport.(*http.Transport).Proxy = nil
	}
	s.client = push.Spread(s.client)
	return s
}

// CloseIdle closes the connections that are not in use.
func (s *Sender) CloseIdle() { s.client.CloseIdleConnections() }

// PublicKey implements [push.WebSender].
func (s *Sender) PublicKey(ctx context.Context) ([]byte, error) {
	k, err := s.vapid.current(ctx)
	if err != nil {
		return nil, err
	}
	return k.public, nil
}

// CheckSubscription implements [push.WebSender].
func (s *Sender) CheckSubscription(token string) error {
	_, err := s.parse(token)
	return err
}

// Send implements [push.Sender].
func (s *Sender) Send(ctx context.Context, n push.Notification) error {
	sub, err := s.parse(n.Token)
	if err != nil {
		return fmt.Errorf("%w: %w", push.ErrNotConfigured, err)
	}
	if len(n.Payload) > push.MaxWebPayload {
		return &push.Failure{Cause: push.Invalid, Provider: provider, Reason: "the payload is too large"}
	}
	body, err := sub.encrypt(sub.plaintext(n.Payload), s.o.Random)
	if err != nil {
		return err
	}
	authorization, err := s.vapid.authorization(ctx, sub.origin)
	if err != nil {
		return err
	}
	var written atomic.Bool
	trace := &httptrace.ClientTrace{WroteRequest: func(info httptrace.WroteRequestInfo) { written.Store(info.Err == nil) }}
	req, err := http.NewRequestWithContext(httptrace.WithClientTrace(ctx, trace), http.MethodPost, sub.endpoint, bytes.NewReader(body))
	if err != nil {
		return fmt.Errorf("%w: %w", push.ErrNotConfigured, errEndpoint) // err quotes the URL
	}
	req.Header = header(n, sub)
	req.Header.Set("Authorization", authorization)
	res, err := s.client.Do(req)
	if err != nil {
		return unanswered(ctx, err, written.Load())
	}
	defer res.Body.Close()
	answer, _ := io.ReadAll(io.LimitReader(res.Body, 4<<10)) // the status is enough if the body is lost
	return s.outcome(res, answer)
}

func header(n push.Notification, sub *subscription) http.Header {
	// Rounded up, because Microsoft refuses a TTL of 0.
	ttl := (min(cmp.Or(n.TTL, defaultTTL), maxTTL) + time.Second - 1) / time.Second
	h := http.Header{
		"Content-Encoding": {"aes128gcm"},
		"Content-Type":     {"application/octet-stream"},
		"Ttl":              {strconv.FormatInt(int64(ttl), 10)},
		"Urgency":          {"high"},
	}
	if n.LowUrgency {
		h.Set("Urgency", "low")
	}
	// After a burst of 20, Google throttles collapsible messages to one every three minutes.
	if n.Collapse != "" && !slices.Contains(googleHosts, sub.host) {
		sum := sha256.Sum256([]byte(n.Collapse)) // a topic has at most 32 characters, and the push service reads it
		h.Set("Topic", base64.RawURLEncoding.EncodeToString(sum[:24]))
	}
	return h
}
