//go:build !noaws

package doctor

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"

	"blindpost/cmd/blindpost/internal/cli/dial"
	"blindpost/cmd/blindpost/internal/cli/terminal"
)

const (
	checkNameApp = "web app"
	// Limits on what a server can make the check read.
	maxAppFileSize = 4 << 20
	maxAppFiles    = 20
)

// appReference matches the scripts, styles and manifest that the app's page names by a relative URL.
var appReference = regexp.MustCompile(`(?:src|href|content)="([^":]+\.(?:js|css|json))"`)

// appTypes are the media types without which a browser refuses a file.
var appTypes = map[string]string{"": "text/html", ".js": "javascript", ".css": "text/css"}

// checkApp fetches the web app's page, the files that it names, and its service worker.
func checkApp(ctx context.Context, s doctorSettings, address string) check {
	n, err := fetchApp(ctx, s, address)
	c := passed("%s and %d of its files answer 200", terminal.SanitizeLine(address), n)
	if err != nil {
		c = failed("Phones cannot load the app. Read the log of functions/connect, which serves it.", "%s", terminal.SanitizeLine(err.Error()))
	}
	c.Name = checkNameApp
	return c
}

func fetchApp(ctx context.Context, s doctorSettings, address string) (files int, _ error) {
	base, err := url.Parse(address)
	if err != nil {
		return 0, err
	}
	roots, err := dial.CertPool(s.ca)
	if err != nil {
		return 0, err
	}
	proxy := s.proxies.ProxyFunc()
	client := &http.Client{Timeout: s.timeout, Transport: &http.Transport{
		Proxy:           func(r *http.Request) (*url.URL, error) { return proxy(r.URL) },
		TLSClientConfig: &tls.Config{RootCAs: roots, InsecureSkipVerify: s.insecure},
	}}
	defer client.CloseIdleConnections()

	page, err := fetchAppFile(ctx, client, base, address)
	if err != nil {
		return 0, err
	}
	names := []string{"sw.js"}
	for _, match := range appReference.FindAllStringSubmatch(page, maxAppFiles) {
		if !slices.Contains(names, match[1]) {
			names = append(names, match[1])
		}
	}
	if len(names) == 1 {
		return 0, errors.New(address + " answers with a page that is not the app")
	}
	for _, name := range names {
		if _, err := fetchAppFile(ctx, client, base.ResolveReference(&url.URL{Path: name}), "the app's file "+name); err != nil {
			return 0, err
		}
	}
	return len(names), nil
}

// fetchAppFile downloads one file and checks its status and media type. name describes the file in errors.
func fetchAppFile(ctx context.Context, client *http.Client, u *url.URL, name string) (string, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, u.String(), nil)
	if err != nil {
		return "", fmt.Errorf("%s cannot be requested: %w", name, err)
	}
	resp, err := client.Do(req)
	if err != nil {
		return "", errors.New(name + " does not answer: " + plainError(err))
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return "", errors.New(name + " answers " + httpAnswer(resp))
	}
	got, _, _ := mime.ParseMediaType(resp.Header.Get("Content-Type"))
	if want := appTypes[path.Ext(u.Path)]; !strings.Contains(got, want) {
		return "", fmt.Errorf("%s has the type %q instead of %s", name, got, want)
	}
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxAppFileSize))
	if err != nil {
		return "", errors.New(name + " is truncated: " + plainError(err))
	}
	return string(body), nil
}
