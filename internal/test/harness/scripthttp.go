package harness

import (
	"crypto/tls"
	"io"
	"net/http"
	"net/netip"
	"strings"
)

// http implements the script command "http STATUS METHOD URL ...", so that `make test` does not need curl.
func (w *world) http(args []string) {
	want := w.number(args[0])
	method := args[1]
	url := args[2]
	var body string
	header := http.Header{}
	for _, arg := range args[3:] {
		if file, ok := strings.CutPrefix(arg, "<"); ok {
			body = w.ts.ReadFile(file)
		} else if text, ok := strings.CutPrefix(arg, "="); ok {
			body = text
		} else if name, value, ok := strings.Cut(arg, ":"); ok {
			header.Add(name, strings.TrimSpace(value))
		} else {
			w.Fatalf("%q must be 'NAME: VALUE', =TEXT or <FILE", arg)
		}
	}
	request, err := http.NewRequest(method, url, strings.NewReader(body)) //nolint:noctx // the client has a timeout
	check(w, err)
	request.Header = header
	host := request.URL.Hostname()
	if address, _ := netip.ParseAddr(host); host != "localhost" && !address.IsLoopback() {
		w.Fatalf("the host of %s must be loopback", url)
	}
	client := http.Client{
		Transport:     &http.Transport{TLSClientConfig: &tls.Config{RootCAs: w.cert.Roots}, DisableKeepAlives: true},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		Timeout:       Patience,
	}
	response, err := client.Do(request)
	check(w, err)
	defer func() { _ = response.Body.Close() }()
	answer, err := io.ReadAll(response.Body)
	check(w, err)
	if response.StatusCode != want {
		w.Fatalf("the status is %d, want %d: %.1000s", response.StatusCode, want, answer)
	}
	w.print(string(answer))
	check(w, response.Header.Write(w.ts.Stderr()))
}
