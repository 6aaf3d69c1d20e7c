package webpush

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"blindpost/shared/push"
	"blindpost/shared/table/mem"
)

func TestReasons(t *testing.T) {
	const otherKey = "the subscription was made for another VAPID key"
	for _, c := range []struct {
		status               int
		body, result, reason string
	}{
		{403, `{"reason":"BadJwtToken"}`, "suspended", "BadJwtToken"},
		{410, `{"reason":"Unregistered"}`, "token_gone", "Unregistered"},
		{410, "", "token_gone", "status 410"},
		{401, `{"code":401,"errno":109,"message":"Invalid VAPID token"}`, "suspended", "status 401, errno 109"},
		{400, `{"reason":"` + secretPath + `"}`, "suspended", "status 400"},
		{403, "permission denied: invalid JWT provided", "suspended", "status 403"},
		{400, `{"reason":"VapidPkHashMismatch"}`, "token_gone", otherKey},
		{401, `{"code":401,"errno":109,"message":"VAPID public key mismatch"}`, "token_gone", otherKey},
		{403, "the VAPID credentials in the authorization header do not correspond to the credentials used to create the subscriptions.", "token_gone", otherKey},
	} {
		s, origin := service(t, func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(c.status)
			_, _ = io.WriteString(w, c.body)
		})
		err := s.Send(t.Context(), to(token(origin)))
		if f, ok := errors.AsType[*push.Failure](err); !ok || push.ResultOf(err) != c.result || f.Reason != c.reason || f.MaybeSent {
			t.Errorf("response %d %s: Send = %v, want %s with reason %q, not MaybeSent", c.status, c.body, err, c.result, c.reason)
		}
	}
}

func TestARequestWithoutAnAnswerMayHaveBeenSent(t *testing.T) {
	maybeSent := func(err error) bool {
		f, ok := errors.AsType[*push.Failure](err)
		return ok && f.MaybeSent
	}
	s, origin := service(t, func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		panic(http.ErrAbortHandler)
	})
	if err := s.Send(t.Context(), to(token(origin))); !maybeSent(err) {
		t.Errorf("after a broken connection: Send = %v, want MaybeSent", err)
	}
	if err := unanswered(expired(t), context.Canceled, true); !maybeSent(err) || !errors.Is(err, context.Canceled) {
		t.Errorf("after the caller's limit: unanswered = %v, want MaybeSent and Canceled", err)
	}
	s, _ = offline(nil, "203.0.113.1")
	if err := s.Send(t.Context(), to(token("https://web.push.apple.com"))); err == nil || maybeSent(err) {
		t.Errorf("without a connection: Send = %v, want an error without MaybeSent", err)
	}
}

func expired(t *testing.T) context.Context {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	return ctx
}

func TestHeaders(t *testing.T) {
	n := push.Notification{Collapse: "x", TTL: time.Millisecond, LowUrgency: true}
	for origin, topic := range map[string]bool{"https://FCM.googleapis.com": false, "https://jmt17.google.com": false, "https://web.push.apple.com": true} {
		sub, err := New(nil, Options{}).parse(token(origin))
		if err != nil {
			t.Fatal(err)
		}
		if h := header(n, sub); (h.Get("Topic") != "") != topic || h.Get("TTL") != "1" || h.Get("Urgency") != "low" {
			t.Errorf("%s: header = %v, want TTL 1, low urgency, and a topic: %t", origin, h, topic)
		}
	}
}

func TestABrokenIPv6CostsOneFallbackDelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(nil, Options{
			Lookup: func(context.Context, string) ([]netip.Addr, error) {
				return []netip.Addr{netip.MustParseAddr("2001:db8::1"), netip.MustParseAddr("2001:db8::2"), netip.MustParseAddr("203.0.113.1")}, nil
			},
			Dial: func(ctx context.Context, _, address string) (net.Conn, error) {
				if address != "203.0.113.1:443" {
					<-ctx.Done()
					return nil, ctx.Err()
				}
				conn, _ := net.Pipe()
				return conn, nil
			},
		})
		start := time.Now()
		if _, err := s.dial(t.Context(), "tcp", "fcm.googleapis.com:443"); err != nil || time.Since(start) != fallbackDelay {
			t.Errorf("after %v: dial = %v, want success after one fallback delay", time.Since(start), err)
		}
	})
}

// Pushes to one host take turns until they have a connection, so each could wait for the dials of all before it.
func TestASilentHostFailsItsPushesInTimeAndDelaysNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const silent, refusing = "web.push.apple.com", "fcm.googleapis.com"
		s := New(mem.New(time.Now), Options{
			Hosts: []string{silent + ":443", refusing + ":443"},
			Dial: func(_ context.Context, _, address string) (net.Conn, error) {
				if address == silent+":443" {
					time.Sleep(5 * time.Second)
				}
				return nil, &net.OpError{Op: "dial", Err: io.ErrClosedPipe}
			},
		})
		fails := func(host string, within time.Duration) {
			start := time.Now()
			err := s.Send(t.Context(), to(token("https://"+host)))
			// A push that may have been sent is repeated only twice.
			if f, ok := errors.AsType[*push.Failure](err); !ok || f.Cause != push.Unavailable || f.MaybeSent || time.Since(start) > within {
				t.Errorf("%s, after %v: Send = %#v, want Unavailable and not MaybeSent within %v", host, time.Since(start), err, within)
			}
		}
		var burst sync.WaitGroup
		for range 100 {
			burst.Go(func() { fails(silent, timeout) })
		}
		synctest.Wait()
		fails(refusing, 0)
		burst.Wait()
		time.Sleep(timeout) // for the last dials, which outlast their requests
	})
}

func TestLocalSubjects(t *testing.T) {
	for subject, want := range map[string]bool{
		"mailto:me@Pi.LOCAL": true, "https://pi.local:8443/x": true, "mailto:me.local@example.org": false, "https://example.org/a.local": false,
	} {
		if IsLocalSubject(subject) != want {
			t.Errorf("IsLocalSubject(%q) = %v, want %v", subject, !want, want)
		}
	}
}
