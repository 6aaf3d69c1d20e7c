package doctor

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"blindpost/cmd/blindpost/internal/cli/dial"
	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/shared/client/skald"
)

// checkHTTP asks for the health pages, and notes the relay's clock.
func (d *doctor) checkHTTP(ctx context.Context) check {
	// A proxy that puts a prefix before the endpoint puts it before the health page too.
	prefix, below := strings.CutSuffix(d.url.Path, skald.DefaultPath)
	page := healthPath
	if below {
		page = prefix + healthPath
	}
	begin := d.now()
	resp, err := d.get(ctx, page)
	if err == nil && resp.StatusCode == http.StatusNotFound && page != healthPath {
		// The proxy may instead forward the health page without the prefix.
		if top, err := d.get(ctx, healthPath); err == nil {
			defer top.Body.Close()
			if top.StatusCode == http.StatusOK {
				_ = resp.Body.Close()
				resp = top
				page = healthPath
			}
		}
	}
	if err != nil {
		if isTimeout(err) {
			return d.broke("The relay accepts connections but does not respond. It may be overloaded. Check its log, and restart it.",
				"no answer within %v", d.timeout)
		}
		return d.broke(d.orClientCertificate("Is this the port for clients? Is another program listening there?"), "no HTTP: %s", plainError(err))
	}
	defer resp.Body.Close()
	d.found.date = resp.Header.Get("Date")
	d.found.dateAt = d.now()
	if resp.StatusCode == http.StatusOK {
		if readiness := strings.TrimSuffix(page, healthPath) + readinessPath; d.isNotReady(ctx, readiness) {
			return check{Status: checkWarning, Detail: terminal.SanitizeLine(readiness) + " answers 503: the relay runs, but is not ready", Advice: notReadyAdvice}
		}
		return passed("%s answers 200 in %s", terminal.SanitizeLine(page), span(d.found.dateAt.Sub(begin)))
	}
	if resp.Header.Get("X-Amz-Apigw-Id") != "" { // the host name does not tell with a custom domain
		d.apiGateway = true
	}
	if d.onAPIGateway() {
		return skipped("Amazon's API Gateway has no health page")
	}
	got := readAnswer(resp)
	return failed(d.healthAdvice(got), "%s answers %s instead of 200", terminal.SanitizeLine(page), got.text)
}

const notReadyAdvice = "It may refuse messages, as on a full disk. `blindpost admin overview` at the relay shows the cause."

// isNotReady reports whether the relay says so at this page. A proxy need not forward the page, so no other answer is a fault.
func (d *doctor) isNotReady(ctx context.Context, page string) bool {
	resp, err := d.get(ctx, page)
	if err != nil {
		return false
	}
	defer resp.Body.Close()
	return dial.IsNotReady(dial.CheckAnswer(resp))
}

func (d *doctor) healthAdvice(a answer) string {
	const consequence = "If the remaining checks pass, apps can use the relay, but monitoring cannot. "
	switch {
	case d.url.Scheme == "ws":
		return useTLSAdvice
	case a.plainToTLS:
		return plainToTLSAdvice
	case a.loops:
		return redirectLoopAdvice
	case a.wantsLogin:
		return consequence + "A proxy in front of it asks for a login."
	case d.lacksClientCertificate(a):
		return consequence + "A proxy in front of it asks for a client certificate."
	}
	return consequence + "A proxy in front of it may not forward /healthz."
}

func (d *doctor) onAPIGateway() bool {
	return d.apiGateway || strings.HasSuffix(d.url.Hostname(), ".amazonaws.com")
}

// firstFrameAdvice says where the first frame can be lost on AWS. The challenge has arrived by then, so the functions
// and the queue work, which leaves the route.
func (d *doctor) firstFrameAdvice() string {
	route := "sends it to SQS with the role " + cmp.Or(d.frameRole, "FrameRole")
	if d.knowsResources && d.frameRole == "" {
		route = "passes it to functions/disconnect, which queues it"
	}
	look := "If the access log is off, turn it on with `blindpost aws deploy --set access-log=true` or the key blindpost:access-log " +
		"in cdk.json, and try again. Look for events MESSAGE in the log group " + cmp.Or(d.accessLog, "AccessLog")
	return fmt.Sprintf("The frame has probably not reached the queue. API Gateway's route $default %s. "+
		"%s: \"http\" and \"error\" say why one has failed. If none has, read the log of functions/message.", route, look)
}

const (
	healthPath    = "/healthz"
	readinessPath = "/readyz"
)

// get asks the relay's host for a path.
func (d *doctor) get(ctx context.Context, path string) (*http.Response, error) {
	u := url.URL{Scheme: httpScheme(d.url), Host: d.url.Host, Path: path}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, u.String(), nil)
	if err != nil {
		return nil, err
	}
	return d.client().Do(req)
}

const (
	becauseOfAbove = "not possible because of the above"
	useTLSAdvice   = "Use wss://. A relay accepts ws:// only on the port of --try-listen."
)

// maxClockSkew is how far clocks may be apart: apps show the times of the other side.
const maxClockSkew = 30 * time.Second

func (d *doctor) checkClock(context.Context) check {
	if d.found.broken && d.found.date == "" {
		return skipped(becauseOfAbove).because(errEarlierFailure)
	}
	theirs, err := http.ParseTime(d.found.date)
	if err != nil {
		return skipped("the response has no valid Date header")
	}
	// Date has no fraction: it was cut, on average by half a second.
	skew := theirs.Add(500 * time.Millisecond).Sub(d.found.dateAt)
	switch {
	case skew > maxClockSkew:
		return failed("Set the clock of this computer, or that of the relay; both should use NTP. Certificates and times in messages depend on it.",
			"the relay's clock is %s ahead of this computer's", skew.Abs().Round(time.Second))
	case skew < -maxClockSkew:
		return failed("Set the clock of the relay, or that of this computer; both should use NTP. Certificates and times in messages depend on it.",
			"the relay's clock is %s behind this computer's", skew.Abs().Round(time.Second))
	}
	return passed("the relay's clock is within %s of this computer's", max(skew.Abs().Round(time.Second), time.Second))
}

// upgradeRecorder records the HTTP response to a WebSocket upgrade.
type upgradeRecorder struct {
	next   http.RoundTripper
	answer answer
}

func (k *upgradeRecorder) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := k.next.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	k.answer.status = resp.StatusCode
	if resp.StatusCode != http.StatusSwitchingProtocols {
		k.answer = readAnswer(resp)
	}
	return resp, nil
}

func (d *doctor) checkUpgrade(ctx context.Context) check {
	client := d.client()
	recorder := &upgradeRecorder{next: client.Transport}
	client.Transport = recorder
	begin := d.now()
	conn, err := skald.Dial(ctx, d.url.String(), skald.DialOptions{HTTPClient: client})
	path := terminal.SanitizeLine(d.url.Path)
	switch {
	case err == nil:
		d.found.conn = conn
		return passed("%s opens in %s", path, span(d.now().Sub(begin)))
	case isTimeout(err):
		return d.broke("The server accepts the connection but does not respond on this path. A proxy may be waiting for a relay that is not running.",
			"%s does not answer within %v", path, d.timeout)
	case recorder.answer.status == 0:
		return d.broke("The connection was closed. A proxy in front of the relay may not support WebSocket.", "%s does not answer: %s", path, plainError(err))
	case recorder.answer.status == http.StatusSwitchingProtocols:
		return d.broke("A proxy in front of the relay may not support WebSocket.", "%s opens, but not as WebSocket: %s", path, plainError(err))
	}
	return d.broke(d.upgradeAdvice(recorder.answer), "%s answers %s instead of upgrading to WebSocket", path, recorder.answer.text)
}

func (d *doctor) upgradeAdvice(a answer) string {
	status := a.status
	if d.url.Scheme == "ws" && status != http.StatusTooManyRequests {
		return useTLSAdvice
	}
	if d.onAPIGateway() && status == http.StatusTooManyRequests {
		return "Either this address has opened too many connections and must wait a minute, or API Gateway throttles " +
			"because of a flood or the spending brake. `blindpost aws status` shows the brake."
	}
	if d.onAPIGateway() && status >= http.StatusInternalServerError {
		return "Read the log of functions/connect."
	}
	switch {
	case a.plainToTLS:
		return plainToTLSAdvice
	case a.loops:
		return redirectLoopAdvice
	case a.wantsLogin:
		return loginAdvice
	case d.lacksClientCertificate(a):
		return clientCertificateAdvice
	}
	const forwardedProto = "does the relay trust it (--behind-proxy), and does it set X-Forwarded-Proto?"
	const droppedUpgrade = "A proxy has removed the WebSocket upgrade from the request, or does not support it. " +
		"Set up the proxy in front of the relay for WebSocket (HTTP/1.1, Upgrade, Connection)."
	switch status {
	case http.StatusNotFound:
		if !strings.HasSuffix(d.url.Path, skald.DefaultPath) {
			return "There is nothing at this path. Relays are at " + skald.DefaultPath + ": leave the path out, or add that to a proxy's sub-path."
		}
		return "There is no relay at this path. Is this the right host? Does a proxy in front of the relay forward this path?"
	case http.StatusForbidden:
		advice := "If the relay is behind a proxy: " + forwardedProto
		switch {
		case d.onAPIGateway():
			return advice
		case a.fromRelay:
			return advice + " The relay's log names the address of a proxy that it does not trust."
		}
		return "A proxy in front of the relay may want a login, or block this address." + exemptAdvice + "rule. " +
			"If the proxy has no such rule: " + forwardedProto
	case http.StatusTooManyRequests:
		return "This address has opened too many connections. Wait a minute. If many clients are affected, does the relay know the clients' addresses behind its proxy (--behind-proxy)?"
	case http.StatusBadRequest:
		if !a.fromRelay {
			return droppedUpgrade + " " + proxyProtocolAdvice
		}
		return droppedUpgrade
	case http.StatusUpgradeRequired, http.StatusOK:
		return droppedUpgrade
	case http.StatusMovedPermanently, http.StatusFound, http.StatusSeeOther, http.StatusTemporaryRedirect, http.StatusPermanentRedirect:
		return "Use the URL that it points to; apps do not follow redirects."
	case http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		return "The proxy cannot reach the relay, or the relay is full or shutting down. Is it running?"
	}
	return "This does not look like a relay. Is the URL right?"
}
