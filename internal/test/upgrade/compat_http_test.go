//go:build long

package upgrade

import (
	"fmt"
	"io"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"blindpost/internal/util/port"
)

// These tests compare the HTTP routes and metrics of the newest release with today's.

// Each request that a release answers with a status other than 404 or 405 still gets the same status.
func TestCompatRoutes(t *testing.T) {
	old := only(t, newest)
	paths := routesOf(old)
	before := probe(t, old.binary(t), paths)
	atLeast(t, 20, len(before), "routes")
	wantOrdered(t, routeBreaks(before, probe(t, current.binary(t), paths)))
}

func TestCompatRoutesPlanted(t *testing.T) {
	t.Parallel()
	paths := []string{"/healthz", "/debug/pprof/symbol"}
	withoutProfiles := planted(t, `set -- "$@" --pprof=false`)
	wantBreaks(t, routeBreaks(probe(t, current.binary(t), paths), probe(t, withoutProfiles, paths)), "GET /debug/pprof/symbol", "HEAD /debug/pprof/symbol")
}

// routesOf are the strings in the code that look like paths, and the paths of Agentknock, which has ids in them.
func routesOf(tr tree) []string {
	id := peers{at: time.Now()}.id(0)
	paths := []string{"/v1/device/" + id, "/v1/device/" + id + "/client/" + id, "/v1/address/" + address + "/request/" + id}
	for file, code := range tr.sources("cmd", "shared", "internal/app") {
		paths = append(paths, captures(`"(?:[A-Z]+ )?(/[a-z0-9/]*)"`, code)...)
		if strings.HasPrefix(file, "shared/dialect/agentknock/") {
			for _, verb := range captures(`"([a-z/]+)": +\{.*handle:`, code) {
				paths = append(paths, "/v1/device/"+id+"/"+verb)
			}
		}
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}

// probe returns the statuses of a relay, by listener, method and path, without those that mean "not here".
func probe(t *testing.T, binary string, paths []string) map[string]int {
	s := newSite(t)
	s.serve(t, binary, "--pprof", "--try")
	transport := &http.Transport{TLSClientConfig: s.tls()}
	defer transport.CloseIdleConnections()
	statuses := map[string]int{}
	for listener, base := range map[string]string{"listen": "https://" + s.address, "metrics-listen": "http://" + s.metrics} {
		for _, path := range paths {
			if path == "/debug/pprof/profile" || path == "/debug/pprof/trace" {
				continue // they take seconds
			}
			for _, method := range []string{"GET", "HEAD", "POST", "PUT", "DELETE", "upgrade"} {
				r := must(http.NewRequestWithContext(t.Context(), strings.Replace(method, "upgrade", "GET", 1), base+path, nil))
				if method == "upgrade" {
					if listener != "listen" {
						continue
					}
					r.Header = http.Header{
						"Connection": {"Upgrade"}, "Upgrade": {"websocket"},
						"Sec-Websocket-Version": {"13"}, "Sec-Websocket-Key": {"AAAAAAAAAAAAAAAAAAAAAA=="},
					}
				}
				response := must(transport.RoundTrip(r))
				if response.StatusCode != http.StatusSwitchingProtocols {
					must(io.Copy(io.Discard, response.Body))
				}
				response.Body.Close()
				if status := response.StatusCode; status != http.StatusNotFound && status != http.StatusMethodNotAllowed {
					statuses[fmt.Sprintf("%s %s at %s", method, anyID.ReplaceAllString(path, "{id}"), listener)] = status
				}
			}
		}
	}
	return statuses
}

var anyID = regexp.MustCompile(`[0-9A-Z]{26}`)

func routeBreaks(before, after map[string]int) (breaks []string) {
	for _, route := range slices.Sorted(maps.Keys(before)) {
		switch status, ok := after[route]; {
		case !ok:
			breaks = append(breaks, fmt.Sprintf("%s: was %d, is gone", route, before[route]))
		case status != before[route]:
			breaks = append(breaks, fmt.Sprintf("%s: was %d, is %d", route, before[route], status))
		}
	}
	return breaks
}

// A release's Prometheus metrics and labels still exist: at startup, after traffic, and under `serve
// --lambda`.
func TestCompatMetrics(t *testing.T) {
	old := only(t, newest)
	before, after := scrapes(t, old.binary(t)), scrapes(t, current.binary(t))
	for _, when := range slices.Sorted(maps.Keys(before)) {
		atLeast(t, 20, len(metricFacts(before[when])), "facts about metrics "+when)
		for _, fact := range missing(metricFacts(before[when]), metricFacts(after[when])) {
			wantOrdered(t, []string{fact + ": this is gone " + when})
		}
	}
}

func TestCompatMetricsPlanted(t *testing.T) {
	t.Parallel()
	before := "# TYPE blindpost_a counter\nblindpost_a{kind=\"x\",dialect=\"skald\"} 0\n# TYPE blindpost_b gauge\nblindpost_b 1\n" +
		"# TYPE blindpost_c gauge\nblindpost_c{dialect=\"skald\"} 1\n"
	after := "# TYPE blindpost_a counter\nblindpost_a{kind=\"x\",added=\"y\"} 0\n# TYPE blindpost_c counter\nblindpost_c{dialect=\"aelos\"} 1\n"
	wantBreaks(t, missing(metricFacts(before), metricFacts(after)),
		"blindpost_a has the label dialect", "blindpost_b gauge", "blindpost_c gauge", `blindpost_c has dialect="skald"`)
}

func scrapes(t *testing.T, binary string) map[string]string {
	s := newSite(t)
	scrape := func() string {
		response := must(http.Get("http://" + s.metrics + "/metrics"))
		defer response.Body.Close()
		return string(must(io.ReadAll(response.Body)))
	}
	all := map[string]string{}
	callback := port.Reserve(t)
	s.serve(t, binary, "--lambda", refuser().URL, "--callback-listen", callback)
	all["at the front of the functions"] = scrape()
	s.serve(t, binary)
	all["at the start"] = scrape()
	p := s.peers(t)
	p.skaldBefore()
	p.knockBefore()
	all["after traffic"] = scrape()
	return all
}

// metricFacts lists the relay's metrics with their types and label names, and the values of dialect, kind
// and operation that have occurred. A series at 0 may be one that cannot occur, "other" stands
// for a value that the relay did not know, and outcomes and jobs depend on timing.
func metricFacts(scrape string) []string {
	facts := captures(`(?m)^# TYPE (blindpost_\w+ \w+)$`, scrape)
	for _, m := range regexp.MustCompile(`(?m)^(blindpost_\w+)\{(.*)\} (\S+)$`).FindAllStringSubmatch(scrape, -1) {
		for _, label := range captures(`(\w+="[^"]*")`, m[2]) {
			name, value, _ := strings.Cut(label, "=")
			facts = append(facts, m[1]+" has the label "+name)
			certain := m[3] != "0" && value != `"other"` && !strings.HasPrefix(m[1], "blindpost_job")
			if certain && slices.Contains([]string{"dialect", "kind", "operation"}, name) {
				facts = append(facts, m[1]+" has "+label)
			}
		}
	}
	return facts
}
