package server

import (
	"bytes"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestAnUntrustedProxyIsLoggedOnceAMinute(t *testing.T) {
	const proxy = "172.18.0.3"
	forwarded := http.Header{"X-Forwarded-Proto": {"https"}, "X-Forwarded-For": {"203.0.113.9"}}
	for name, c := range map[string]struct {
		trusted []netip.Prefix
		url     string
		header  http.Header
		logged  bool
	}{
		"another address is trusted":   {loopback, "http://relay/app/", forwarded, true},
		"only X-Forwarded-Proto":       {loopback, "http://relay/app/", http.Header{"X-Forwarded-Proto": {"https"}}, true},
		"only X-Forwarded-For":         {loopback, "http://relay/app/", http.Header{"X-Forwarded-For": {"203.0.113.9"}}, true},
		"the proxy speaks TLS":         {loopback, "https://relay/app/", forwarded, true},
		"the proxy is trusted":         {[]netip.Prefix{netip.MustParsePrefix("172.18.0.0/16")}, "http://relay/app/", forwarded, false},
		"the peer is no proxy":         {loopback, "http://relay/app/", http.Header{}, false},
		"the relay is behind no proxy": {nil, "https://relay/app/", forwarded, false},
		"a health check":               {loopback, "http://relay/healthz", forwarded, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			var log bytes.Buffer
			s, _ := bubbleListener(t, nil, func(o *Options) {
				o.Logger = slog.New(slog.NewTextHandler(&log, nil))
				o.TrustedProxies = c.trusted
			})
			request := func(from string, wantLines int) {
				r := httptest.NewRequest(http.MethodGet, c.url, nil)
				r.RemoteAddr = from + ":4711"
				r.Header = c.header
				s.ServeHTTP(httptest.NewRecorder(), r)
				if !c.logged {
					wantLines = 0
				}
				if n := strings.Count(log.String(), "peer="+proxy+"\n"); n != wantLines || strings.Count(log.String(), "\n") != n {
					t.Errorf("%s: the log is %q, want %d lines with the address %s", name, &log, wantLines, proxy)
				}
			}
			request(proxy, 1)
			request(proxy, 1)
			request("172.18.0.4", 1)
			time.Sleep(time.Minute)
			request(proxy, 2)
			if strings.Contains(log.String(), "203.0.113.9") {
				t.Errorf("%s: the log is %q, want nothing that the peer has claimed", name, &log)
			}
		})
	}
}
