//go:build !noaws

package doctor

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"blindpost/internal/test/emulator/apigwtest"
	"blindpost/shared/client/skald"
	"blindpost/shared/dialect/agentknock/attest"
	"blindpost/shared/relay/core"
	"blindpost/shared/settings"
	"blindpost/shared/standalone"
)

// defaultPatience is the default of --verify-timeout.
const defaultPatience = 2 * time.Minute

// interceptor may change a request, or answer it, and reports whether it has answered.
type interceptor func(http.ResponseWriter, *http.Request) bool

// wholeStack has an edge, a binary front and Aelos. Its three addresses are proxies before one relay, so they share the
// limit of this IP address as they do on AWS.
type wholeStack struct {
	*closedStack
	atEdge, atAPI, atFront interceptor
	// refused counts the relay's answers with the status 429.
	refused atomic.Int32
}

func newWholeStack(t *testing.T, changes ...func(*standalone.Config)) *wholeStack {
	s := &wholeStack{closedStack: newClosedStack(t, changes...)}
	relay := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "https", Host: s.relay.addr})
	relay.Transport = &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, DisableKeepAlives: true}
	relay.ModifyResponse = func(r *http.Response) error {
		if r.StatusCode == http.StatusTooManyRequests {
			s.refused.Add(1)
		}
		return nil
	}
	serve := func(intercept *interceptor, next http.HandlerFunc) (port string) {
		certificate := s.authority.issue("localhost", -time.Hour, 90*24*time.Hour)
		address := startServer(t, certificate, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if *intercept == nil || !(*intercept)(w, r) {
				next(w, r)
			}
		}))
		return address[strings.LastIndex(address, ":"):]
	}
	endpoints := apigwtest.EdgeEndpoints(apigwtest.RouteEndpoints(relay))
	edge := serve(&s.atEdge, func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet {
			relay.ServeHTTP(w, r)
			return
		}
		endpoints.ServeHTTP(w, r)
	})
	api := serve(&s.atAPI, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/"+apigwtest.Stage {
			apigwtest.Forbid(w)
			return
		}
		r.URL.Path = cmp.Or(r.URL.Query().Get(s.chosen.pathParameter()), s.chosen[settings.DefaultPath.Name], skald.DefaultPath)
		r.URL.RawQuery = ""
		relay.ServeHTTP(w, r)
	})
	front := serve(&s.atFront, relay.ServeHTTP)

	s.http = "https://localhost" + edge
	s.api = "wss://localhost" + api + "/" + apigwtest.Stage
	s.binary = "wss://localhost" + front
	s.addresses = []string{"wss://localhost" + edge, s.binary}
	s.targets = map[string]string{"DomainTarget": "d111.cloudfront.net", "BinaryTarget": "192.0.2.7"}
	s.chosen = chosenSettings{settings.AelosSecretARN.Name: "arn"}
	s.look = func(context.Context, string) ([]string, error) { return []string{"127.0.0.1"}, nil }
	return s
}

func (s *wholeStack) withoutFront() {
	s.binary = ""
	s.addresses = s.addresses[:1]
}

func (s *wholeStack) withoutEdge() {
	s.http = ""
	s.addresses[0] = s.api
}

// refusing answers the requests whose path has a part.
func refusing(part string, status int) interceptor {
	return func(w http.ResponseWriter, r *http.Request) bool {
		if !strings.Contains(r.URL.Path, part) {
			return false
		}
		w.WriteHeader(status)
		return true
	}
}

func dropAuthorization(_ http.ResponseWriter, r *http.Request) bool {
	if r.Header.Get("Upgrade") != "" {
		r.Header.Del("Authorization")
	}
	return false
}

func TestEachProtocolIsChecked(t *testing.T) {
	t.Parallel()
	const all = "Skald Agentknock Aelos"
	for name, c := range map[string]struct {
		change    func(*wholeStack)
		want      Verdict
		protocols string
		says      string
	}{
		"edge and front": {func(*wholeStack) {}, Verified, all, "HTTP endpoints, ApiUrl, Agentknock, Aelos."},
		"edge":           {(*wholeStack).withoutFront, Verified, all, "HTTP endpoints, ApiUrl, Agentknock, Aelos."},
		"front":          {(*wholeStack).withoutEdge, Verified, all, "Agentknock, Aelos."},
		"no Aelos":       {func(s *wholeStack) { s.chosen = nil }, Verified, "Skald Agentknock", "Agentknock."},
		"another default path": {func(s *wholeStack) {
			s.chosen[settings.DefaultPath.Name] = aelosPath
		}, Verified, all, "ApiUrl"},
		"another default path, and API Gateway alone": {func(s *wholeStack) {
			s.withoutFront()
			s.withoutEdge()
			s.chosen[settings.DefaultPath.Name] = "/v1/pipe"
			s.chosen[settings.PathParameter.Name] = "path"
		}, Verified, "Skald Aelos", "burst, Aelos."},

		"the edge drops Authorization":  {func(s *wholeStack) { s.atEdge = dropAuthorization }, Broken, "", "forward the header Authorization"},
		"the front drops Authorization": {func(s *wholeStack) { s.atFront = dropAuthorization }, Broken, "", "FAILED Agentknock"},
		"no path of a paired client":    {func(s *wholeStack) { s.atEdge = refusing("/client/", 404) }, Broken, "", "the paired client failed"},
		"no path of Aelos":              {func(s *wholeStack) { s.atFront = refusing(aelosPath, 404) }, Broken, "", "FAILED Aelos"},
		"a short Aelos secret":          {func(s *wholeStack) { s.aelosSecret = "short" }, Broken, "", "FAILED Aelos"},
		"API Gateway refuses":           {func(s *wholeStack) { s.atAPI = refusing("/prod", 502) }, Broken, "", "FAILED ApiUrl"},
		"Skald fails at the front":      {func(s *wholeStack) { s.atFront = refusing("/v1/ws", 502) }, Broken, "", "At wss://localhost"},

		"429 for Agentknock": {func(s *wholeStack) { s.atFront = refusing("/claim", 429) }, Verified, "Skald Aelos", "skipped Agentknock"},
		"429 for Aelos":      {func(s *wholeStack) { s.atFront = refusing(aelosPath, 429) }, Verified, "Skald Agentknock", "skipped Aelos"},
		"429 at ApiUrl":      {func(s *wholeStack) { s.atAPI = refusing("/prod", 429) }, Verified, all, "skipped ApiUrl"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newWholeStack(t)
			c.change(s)
			proof, out, err := s.prove(t.Context(), t, 0)
			if err != nil || proof.Verdict != c.want || strings.Join(proof.Protocols, " ") != c.protocols || !strings.Contains(out, c.says) {
				t.Errorf("prove = %+v, %v, want %v for %q with %q: %s", proof, err, c.want, c.protocols, c.says, out)
			}
			if n := s.refused.Load(); n > 0 {
				t.Errorf("the relay has answered 429 %d times, want the checks to fit its default limit", n)
			}
		})
	}
}

func TestAgentknockCannotBeChecked(t *testing.T) {
	t.Parallel()
	t.Run("attestation", func(t *testing.T) {
		s := newWholeStack(t, func(c *standalone.Config) { c.Attestation.Demand = attest.Require })
		proof, out, err := s.prove(t.Context(), t, defaultPatience)
		if err != nil || proof.Verdict != Verified || slices.Contains(proof.Protocols, "Agentknock") || !strings.Contains(out, "requires an attestation") {
			t.Errorf("prove = %+v, %v, want Verified without Agentknock, and the reason: %s", proof, err, out)
		}
	})
	t.Run("credentials that cannot admit", func(t *testing.T) {
		s := newWholeStack(t, func(c *standalone.Config) { c.Limits.Relay.Admission.Modes = core.ParseModes(settings.AdmissionOpen) })
		s.admin = nil
		proof, out, err := s.prove(t.Context(), t, defaultPatience)
		if err != nil || proof.Verdict != Verified || slices.Contains(proof.Protocols, "Agentknock") || !strings.Contains(out, "AccessDenied") {
			t.Errorf("prove = %+v, %v, want Verified without Agentknock, and the reason: %s", proof, err, out)
		}
	})
}

func TestDoctorChecksTheOtherAddresses(t *testing.T) {
	s := newWholeStack(t, func(c *standalone.Config) { c.Limits.Relay.Admission.Modes = core.ParseModes(settings.AdmissionOpen) })
	d := consultAWS(t, &s.deployed, nil, "--ca", s.ca)
	if !d.OK || !strings.HasSuffix(d.outcomes(checkOK), "HTTP endpoints, ApiUrl, Aelos") || !strings.HasSuffix(d.outcomes(checkSkipped), "Agentknock, Agentknock") {
		t.Errorf("doctor --aws printed %s\nwant ApiUrl and Aelos to pass, and Agentknock skipped", d.out)
	}
	s.relay.wantNothingKept(t)
}

// On an open relay a claim needs no admission, so one that arrives after the removal would leave a device.
func TestInterruptedExchangeLeavesNoDevice(t *testing.T) {
	t.Parallel()
	for _, at := range []string{"/claim", "/address", "/request/", "/client/"} {
		s := newWholeStack(t, func(c *standalone.Config) { c.Limits.Relay.Admission.Modes = core.ParseModes(settings.AdmissionOpen) })
		ctx, cancel := context.WithCancel(t.Context())
		s.atEdge = func(_ http.ResponseWriter, r *http.Request) bool {
			if strings.Contains(r.URL.Path, at) && r.Header.Get("User-Agent") != "Go-http-client/1.1" {
				cancel()
			}
			return false
		}
		if proof, out, err := s.prove(ctx, t, time.Hour); !errors.Is(err, context.Canceled) {
			t.Errorf("after Ctrl-C at %s, prove = %+v, %v, want context.Canceled: %s", at, proof, err, out)
		}
		cancel()
	}
}

func TestRetriesStayWithinTheLimit(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		plant func(*wholeStack)
		want  string
	}{
		"Skald":      {func(s *wholeStack) { s.front.denied.Store(true) }, "FAILED reachability"},
		"Agentknock": {func(s *wholeStack) { s.atEdge = dropAuthorization }, "FAILED Agentknock"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newWholeStack(t)
			c.plant(s)
			proof, out, err := s.prove(t.Context(), t, defaultPatience)
			if err != nil || proof.Verdict != Broken || !strings.Contains(out, "Trying again") || strings.Count(out, "FAILED") != strings.Count(out, c.want) {
				t.Errorf("prove = %+v, %v, want retries, and then only %q: %s", proof, err, c.want, out)
			}
			if n := s.refused.Load(); n > 0 {
				t.Errorf("the relay has answered 429 %d times, want never", n)
			}
		})
	}
}

// Another program at this IP address uses up the limit after the first attempt.
func TestThrottleDoesNotClearAFault(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		plant func(*wholeStack)
		fault interceptor
		want  string
	}{
		"Skald":      {func(s *wholeStack) { s.front.denied.Store(true) }, refusing("nothing", 0), "FAILED reachability"},
		"Agentknock": {func(*wholeStack) {}, dropAuthorization, "header Authorization"},
		"Aelos":      {func(*wholeStack) {}, refusing(aelosPath, 404), "answers 404"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newWholeStack(t)
			s.withoutFront()
			c.plant(s)
			s.atEdge = func(w http.ResponseWriter, r *http.Request) bool {
				if s.ahead.Load() > 0 {
					return refusing("/v1/", http.StatusTooManyRequests)(w, r)
				}
				return c.fault(w, r)
			}
			proof, out, err := s.prove(t.Context(), t, defaultPatience)
			if err != nil || proof.Verdict != Broken || strings.Count(out, "FAILED") != 1 || !strings.Contains(out, c.want) || strings.Contains(out, " 429 ") {
				t.Errorf("prove = %+v, %v, want only the fault %q: %s", proof, err, c.want, out)
			}
		})
	}
}

func TestRetryRepeatsOnlyWhatHasFailed(t *testing.T) {
	t.Parallel()
	s := newWholeStack(t)
	var repeated atomic.Int32
	s.atEdge = func(http.ResponseWriter, *http.Request) bool {
		if s.ahead.Load() > 0 {
			repeated.Add(1)
		}
		return false
	}
	s.atFront = func(w http.ResponseWriter, r *http.Request) bool {
		return s.ahead.Load() == 0 && refusing(aelosPath, http.StatusBadGateway)(w, r)
	}
	proof, out, err := s.prove(t.Context(), t, defaultPatience)
	if err != nil || proof.Verdict != Verified || len(proof.Protocols) != 3 || repeated.Load() > 0 {
		t.Errorf("prove = %+v, %v, with %d repeated requests at the edge; want Verified with none: %s", proof, err, repeated.Load(), out)
	}
}

func TestLastAttemptIsAtTheDeadline(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ patience, healsAfter time.Duration }{{30 * time.Second, 10 * time.Second}, {defaultPatience, 100 * time.Second}} {
		s := newWholeStack(t)
		s.withoutFront()
		s.withoutEdge()
		s.chosen = nil
		s.atAPI = func(http.ResponseWriter, *http.Request) bool {
			s.front.denied.Store(time.Duration(s.ahead.Load()) < c.healsAfter)
			return false
		}
		if proof, out, err := s.prove(t.Context(), t, c.patience); err != nil || proof.Verdict != Verified {
			t.Errorf("prove for %v = %+v, %v, want Verified, because the stack works after %v: %s", c.patience, proof, err, c.healsAfter, out)
		}
	}
}

func TestLowLimitOnConnections(t *testing.T) {
	t.Parallel()
	s := newWholeStack(t, func(c *standalone.Config) { c.Limits.Relay.ConnectionsPerIP = 20 })
	s.chosen[settings.ConnectionsPerIP.Name] = "20"
	proof, out, err := s.prove(t.Context(), t, defaultPatience)
	if err != nil || proof.Verdict != Verified || len(proof.Protocols) != 3 || s.refused.Load() > 0 {
		t.Errorf("prove = %+v, %v, with %d refusals; want all protocols Verified with none: %s", proof, err, s.refused.Load(), out)
	}
}

func TestSettingsAreReadAgain(t *testing.T) {
	t.Parallel()
	s := newWholeStack(t)
	s.withoutFront()
	s.chosen[settings.DefaultPath.Name] = "/nothing"
	s.failingReads = 1
	if proof, out, err := s.prove(t.Context(), t, defaultPatience); err != nil || proof.Verdict != Verified || len(proof.Protocols) != 3 {
		t.Errorf("prove = %+v, %v, want all protocols Verified: %s", proof, err, out)
	}
}

func TestFaultOutlastsAnotherReadOfTheSettings(t *testing.T) {
	t.Parallel()
	s := newWholeStack(t)
	s.withoutFront()
	s.failingReads = 1
	s.atEdge = func(w http.ResponseWriter, r *http.Request) bool {
		if s.ahead.Load() > 0 {
			return refusing("/claim", http.StatusTooManyRequests)(w, r)
		}
		return dropAuthorization(w, r)
	}
	if proof, out, err := s.prove(t.Context(), t, defaultPatience); err != nil || proof.Verdict != Broken || !strings.Contains(out, "header Authorization") {
		t.Errorf("prove = %+v, %v, want the fault of the first attempt: %s", proof, err, out)
	}
}

func TestSetupCanConnectAfterTheProof(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		change func(*wholeStack)
		waits  bool
	}{
		"edge and front": {func(*wholeStack) {}, true},
		"edge":           {(*wholeStack).withoutFront, false},
	} {
		s := newWholeStack(t)
		c.change(s)
		proof, out, err := s.prove(t.Context(), t, defaultPatience)
		if err != nil || proof.Verdict != Verified || strings.Contains(out, "Waiting") != c.waits {
			t.Fatalf("%s: prove = %+v, %v, want Verified, and a wait: %v: %s", name, proof, err, c.waits, out)
		}
		d, err := newDoctor(doctorSettings{relay: s.api, timeout: time.Minute})
		if err != nil {
			t.Fatal(err)
		}
		for i := range spareConnections {
			if c := d.checkUpgrade(t.Context()); c.Status != checkOK {
				t.Fatalf("%s: connection %d after the proof: %s", name, i+1, c.Detail)
			}
			d.found.conn.Abort()
		}
	}
}

func TestMissingRecord(t *testing.T) {
	t.Parallel()
	notFound := func(context.Context, string) ([]string, error) { return nil, &net.DNSError{IsNotFound: true} }
	const (
		cname = "Point a CNAME record for localhost at d111.cloudfront.net, and check again. A resolver can remember for an hour"
		a     = "Point an A record for localhost at 192.0.2.7"
	)
	for name, c := range map[string]struct {
		change func(*wholeStack)
		says   string
	}{
		"the domain": {(*wholeStack).withoutFront, cname},
		"the front":  {(*wholeStack).withoutEdge, a},
	} {
		t.Run(name, func(t *testing.T) {
			s := newWholeStack(t)
			s.api = "wss://" + s.relay.addr // an address needs no lookup
			c.change(s)
			s.look = notFound
			proof, out, err := s.prove(t.Context(), t, defaultPatience)
			first, rest, _ := strings.Cut(out, "Trying again")
			if err != nil || proof.Verdict != Broken || !proof.OnlyDNS || !strings.Contains(first, c.says) || strings.Count(rest, c.says) != 1 {
				t.Errorf("prove = %+v, %v, want Broken, and %q before the retries and after them: %s", proof, err, c.says, out)
			}
			if strings.Count(out, "FAILED") != 1 || strings.Contains(out, "skipped") {
				t.Errorf("prove printed %s\nwant no failure that follows from the name", out)
			}
		})
	}

	t.Run("a front that gets all upgrades of the edge", func(t *testing.T) {
		s := newWholeStack(t)
		s.api = "wss://" + s.relay.addr
		s.recorded = map[string]string{settings.BinaryPaths.Name: "all"}
		s.look = notFound
		proof, out, err := s.prove(t.Context(), t, 0)
		if err != nil || !proof.OnlyDNS || !strings.Contains(out, a) || !strings.Contains(out, cname) {
			t.Errorf("prove = %+v, %v, want both records: %s", proof, err, out)
		}
	})

	t.Run("it is written meanwhile", func(t *testing.T) {
		s := newWholeStack(t)
		s.api = "wss://" + s.relay.addr
		found := s.look
		s.look = func(ctx context.Context, host string) ([]string, error) {
			if time.Duration(s.ahead.Load()) < time.Minute {
				return notFound(ctx, host)
			}
			return found(ctx, host)
		}
		if proof, out, err := s.prove(t.Context(), t, defaultPatience); err != nil || proof.Verdict != Verified || len(proof.Protocols) != 3 {
			t.Errorf("prove = %+v, %v, want all protocols Verified: %s", proof, err, out)
		}
	})

	t.Run("the stack writes it", func(t *testing.T) {
		s := newWholeStack(t)
		s.hostedZone = true
		s.look = notFound
		if proof, out, err := s.prove(t.Context(), t, 0); err != nil || proof.Verdict != Broken || proof.OnlyDNS || strings.Contains(out, "Point") {
			t.Errorf("prove = %+v, %v, want Broken without advice to write a record: %s", proof, err, out)
		}
	})
}
