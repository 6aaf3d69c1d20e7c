package webpush

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"blindpost/shared/push"
	"blindpost/shared/table/mem"
)

// The example of RFC 8291, section 5 and appendix A.
const (
	rfcPlaintext = "When I grow up, I want to be a watermelon"
	rfcSender    = "yfWPiYE-n46HLnH0KqZOF1fJJU3MYrct3AELtAQ-oRw"
	rfcBrowser   = "BCVxsr7N_eNgVRqvHtD0zTZsEc6-VV-JvLexhqUzORcxaOzi6-AYWXvTBHm4bjyPjs7Vd8pZGH6SRpkNtoIAiw4"
	rfcAuth      = "BTBZMqHH6r4Tts7J_aSIgg"
	rfcSalt      = "DGv6ra1nlYgDCS1FRnbzlw"
	rfcBody      = "DGv6ra1nlYgDCS1FRnbzlwAAEABBBP4z9KsN6nGRTbVYI_c7VJSPQTBtkgcy27mlmlMoZIIgDll6e3vCYLocInmYWAmS6TlzAC8wEqKK6PBru3jl7A_yl95bQpu6cVPTpK4Mqgkf1CXztLVBSt2Ks3oZwbuwXPXLWyouBWLVWGNWQexSgSxsj_Qulcy4a-fN"
)

const secretPath = "/send/c2VjcmV0LXBhdGg"

func token(origin string) string {
	return fmt.Sprintf(`{"endpoint":%q,"expirationTime":null,"keys":{"p256dh":%q,"auth":%q}}`, origin+secretPath, rfcBrowser, rfcAuth+"==")
}

func to(token string) push.Notification {
	return push.Notification{Token: token, Platform: push.Web, Kind: push.Content, Payload: []byte("{}"), TTL: time.Hour}
}

func TestTheExampleOfRFC8291(t *testing.T) {
	sub, err := New(nil, Options{}).parse(token("https://fcm.googleapis.com"))
	if err != nil {
		t.Fatal(err)
	}
	body, err := sub.encrypt([]byte(rfcPlaintext), bytes.NewReader(slices.Concat(decode(rfcSender), decode(rfcSalt))))
	if got := base64.RawURLEncoding.EncodeToString(body); err != nil || got != rfcBody {
		t.Errorf("encrypt = %s, %v, want %s", got, err, rfcBody)
	}
}

// service starts a push service on loopback. It returns a sender that allows that host, and the
// service's URL.
func service(t *testing.T, handle http.HandlerFunc) (*Sender, string) {
	server := httptest.NewTLSServer(handle)
	t.Cleanup(server.Close)
	roots := x509.NewCertPool()
	roots.AddCert(server.Certificate())
	s := New(mem.New(time.Now), Options{Hosts: []string{server.Listener.Addr().String()}, RootCAs: roots})
	t.Cleanup(s.CloseIdle)
	return s, server.URL
}

func TestARequest(t *testing.T) {
	var header http.Header
	var body []byte
	s, origin := service(t, func(w http.ResponseWriter, r *http.Request) {
		header = r.Header
		body, _ = io.ReadAll(r.Body)
		w.WriteHeader(http.StatusCreated)
	})
	n := to(token(origin))
	n.Payload = make([]byte, push.MaxWebPayload)
	n.Collapse = strings.Repeat("ab", 32)
	if err := s.Send(t.Context(), n); err != nil {
		t.Fatal(err)
	}
	if len(body) != 4096 || header.Get("TTL") != "3600" || header.Get("Urgency") != "high" ||
		header.Get("Content-Encoding") != "aes128gcm" || len(header.Get("Topic")) != 32 {
		t.Errorf("the request has %d bytes and %v, want 4096, TTL 3600, high urgency, aes128gcm and a topic", len(body), header)
	}
	signed, named, _ := strings.Cut(strings.TrimPrefix(header.Get("Authorization"), "vapid t="), ", k=")
	if own, err := s.PublicKey(t.Context()); err != nil || !bytes.Equal(own, decode(named)) {
		t.Errorf("the request names another key than browsers are given: %v", err)
	}
	claims := &jwt.RegisteredClaims{}
	_, err := jwt.ParseWithClaims(signed, claims, func(*jwt.Token) (any, error) {
		return ecdsa.ParseUncompressedPublicKey(elliptic.P256(), decode(named))
	}, jwt.WithValidMethods([]string{"ES256"}), jwt.WithAudience(origin), jwt.WithExpirationRequired())
	if err != nil || time.Until(claims.ExpiresAt.Time) > 24*time.Hour || !strings.HasPrefix(claims.Subject, "mailto:") {
		t.Errorf("the token has %+v: %v, want a valid token for at most a day, with a mailto subject", claims, err)
	}
	n.Payload = append(n.Payload, 0)
	if got := push.ResultOf(s.Send(t.Context(), n)); got != "invalid" {
		t.Errorf("Send of one byte too many = %s, want invalid", got)
	}
}

func TestAnswers(t *testing.T) {
	for _, c := range []struct {
		status int
		result string
		after  time.Duration
	}{
		{201, "ok", 0}, {404, "token_gone", 0}, {410, "token_gone", 0}, {413, "invalid", 0},
		{429, "failed", 2 * time.Minute}, {503, "failed", 2 * time.Minute},
		{400, "suspended", time.Hour}, {403, "suspended", time.Hour}, {307, "suspended", time.Hour},
	} {
		requests := 0
		s, origin := service(t, func(w http.ResponseWriter, r *http.Request) {
			requests++
			w.Header().Set("Retry-After", "120")
			w.Header().Set("Location", "/elsewhere")
			w.WriteHeader(c.status)
			_, _ = io.WriteString(w, secretPath)
		})
		err := s.Send(t.Context(), to(token(origin)))
		if push.ResultOf(err) != c.result || push.AfterOf(err) != c.after || requests != 1 || strings.Contains(fmt.Sprint(err), secretPath) {
			t.Errorf("status %d: Send = %v, retry after %v, %d requests, want %s without the path, %v, 1",
				c.status, err, push.AfterOf(err), requests, c.result, c.after)
		}
	}
}

// offline is a sender that resolves every name to addresses, and records its dials instead of making them.
func offline(hosts []string, addresses ...string) (*Sender, *[]string) {
	dialed := new([]string)
	s := New(mem.New(time.Now), Options{
		Hosts: hosts,
		Dial: func(_ context.Context, _, address string) (net.Conn, error) {
			*dialed = append(*dialed, address)
			return nil, errors.New("not dialed")
		},
		Lookup: func(context.Context, string) (all []netip.Addr, _ error) {
			for _, a := range addresses {
				all = append(all, netip.MustParseAddr(a))
			}
			return all, nil
		},
	})
	return s, dialed
}

func TestSubscriptionsThatAreRefused(t *testing.T) {
	s, dialed := offline([]string{"ntfy.example"}, "203.0.113.1")
	good := token("https://fcm.googleapis.com")
	for bad, want := range map[string]error{
		"{":                                errMalformed,
		"{}":                               errEndpoint,
		token("http://fcm.googleapis.com"): errEndpoint,
		token("https://fcm.googleapis.com@other.example"): errEndpoint,
		token("https://fcm.googleapis.com.other.example"): errHost,
		token("https://fcm.googleapis.com:8443"):          errHost,
		token("https://notpush.apple.com"):                errHost,
		token("https://ü.push.apple.com"):                 errHost,
		token("https://127.0.0.1"):                        errHost,
		token("https://[::1]"):                            errHost,
		token("https://ntfy.example:22"):                  errHost,
		token("https://a.ntfy.example"):                   errHost,
		strings.Replace(good, "BCVx", "BCVy", 1):          errKeys,
		strings.Replace(good, rfcAuth, "AAAA", 1):         errKeys,
	} {
		err := s.Send(t.Context(), to(bad))
		if !errors.Is(s.CheckSubscription(bad), want) || !errors.Is(err, push.ErrNotConfigured) || len(*dialed) > 0 {
			t.Errorf("%.60s: Send = %v, dialed %v, want ErrNotConfigured, no dial, and %v from CheckSubscription", bad, err, *dialed, want)
		}
	}
	for _, origin := range []string{"https://web.push.apple.com", "https://FCM.googleapis.com:443", "https://ntfy.example"} {
		if err := s.CheckSubscription(token(origin)); err != nil {
			t.Errorf("%s: CheckSubscription = %v, want nil", origin, err)
		}
	}
}

func TestNoPrivateAddressUnlessListed(t *testing.T) {
	private := []string{"127.0.0.1", "10.1.2.3", "169.254.1.1", "100.64.0.1", "0.0.0.0", "::1", "fd00::1", "fe80::1", "::ffff:192.168.0.1", "64:ff9b::10.0.0.1"}
	n := to(token("https://web.push.apple.com"))
	s, dialed := offline(nil, private...)
	if err := s.Send(t.Context(), n); len(*dialed) > 0 || !strings.Contains(fmt.Sprint(err), "private address") {
		t.Errorf("dialed %v: Send = %v, want no dial and an error about a private address", *dialed, err)
	}
	s, dialed = offline(nil, append(private, "203.0.113.1")...)
	if err := s.Send(t.Context(), n); !slices.Equal(*dialed, []string{"203.0.113.1:443"}) || strings.Contains(fmt.Sprint(err), secretPath) {
		t.Errorf("dialed %v: Send = %v, want only the public address, and no path in the error", *dialed, err)
	}
	s, dialed = offline([]string{"web.push.apple.com"}, private...)
	_ = s.Send(t.Context(), n)
	if !slices.Equal(*dialed, []string{"web.push.apple.com:443"}) {
		t.Errorf("a listed host: dialed %v, want the host by name", *dialed)
	}
}

func TestProcessesAgreeOnOneKey(t *testing.T) {
	shared := mem.New(time.Now)
	keys := make([][]byte, 8)
	var all sync.WaitGroup
	for i := range keys {
		all.Go(func() { keys[i], _ = New(shared, Options{}).PublicKey(t.Context()) })
	}
	all.Wait()
	keys = slices.CompactFunc(keys, bytes.Equal)
	if len(keys) != 1 || len(keys[0]) != 65 {
		t.Errorf("PublicKey gave %d different keys, want one of 65 bytes", len(keys))
	}
}
