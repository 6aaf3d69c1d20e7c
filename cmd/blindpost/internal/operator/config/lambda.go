//go:build !noaws

package config

import (
	"net"
	"net/netip"
	"net/url"
	"path/filepath"
	"slices"
	"strings"

	"blindpost/shared/gateway/apigw"
	"blindpost/shared/gateway/remote/invoke"
	"blindpost/shared/settings"
)

// checkLambda validates the settings of `serve --lambda`. In that mode this process holds the WebSocket connections and
// invokes the Lambda functions, which send frames through its callback listener and authenticate with a shared secret.
func (c *faults) checkLambda() {
	listen, cert := settings.CallbackListen.Of(c.Values), settings.CallbackTLSCert.Of(c.Values) != ""
	c.When(!cert && !CallbackByACME(c.Values) && !isPrivateAddress(listen) && len(settings.BehindProxy.Of(c.Values)) == 0, settings.CallbackListen,
		"without %s it must be a loopback or private address, or there must be a proxy (%s), or the host of %s must be in %s: otherwise the secret would go over the network in the clear",
		settings.CallbackTLSCert, settings.BehindProxy, settings.CallbackURL, settings.ACMEDomains)
	c.When(cert != (settings.CallbackTLSKey.Of(c.Values) != ""), settings.CallbackTLSCert, "it must be set together with %s", settings.CallbackTLSKey)
	c.When(settings.CallbackSecretFile.Of(c.Values) != "" && settings.CallbackSecretARN.Of(c.Values) != "",
		settings.CallbackSecretFile, "it cannot be combined with %s", settings.CallbackSecretARN)
	c.When(settings.MaxLiveFrame.Of(c.Values) > invoke.MaxFrame, settings.MaxLiveFrame, "a Lambda invocation carries at most %d bytes", int64(invoke.MaxFrame))
	c.When(settings.Try.Of(c.Values), settings.Try, "it cannot be combined with %s", settings.Lambda)
	err := apigw.CheckFront(CallbackURL(c.Values))
	if settings.CallbackURL.Of(c.Values) != "" {
		c.When(err != nil, settings.CallbackURL, "%w", err)
	} else {
		c.When(err != nil || strings.HasSuffix(listen, ":0"), settings.CallbackURL, "it is required, because the functions cannot call the address in %s", settings.CallbackListen)
	}
}

// isPrivateAddress reports whether only this machine or its private network reaches an address.
func isPrivateAddress(address string) bool {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return false
	}
	a, err := netip.ParseAddr(host)
	if err != nil {
		return host == "localhost"
	}
	return a.IsLoopback() || a.IsPrivate()
}

// CallbackByACME reports whether the functions call a name for which ACME gives a certificate.
func CallbackByACME(v settings.Values) bool {
	u, err := url.Parse(settings.CallbackURL.Of(v))
	return err == nil && TLSSourceOf(v) == FromACME && slices.Contains(settings.ACMEDomains.Of(v), strings.ToLower(u.Hostname()))
}

// CallbackURL is the address that the functions call.
func CallbackURL(v settings.Values) string {
	if u := settings.CallbackURL.Of(v); u != "" {
		return u
	}
	u := url.URL{Scheme: "http", Host: settings.CallbackListen.Of(v)}
	if settings.CallbackTLSCert.Of(v) != "" {
		u.Scheme = "https"
	}
	return u.String()
}

// CallbackSecretFile returns the file with the secret. ours reports that it is the default file, which the relay creates.
func CallbackSecretFile(v settings.Values) (name string, ours bool) {
	if name := settings.CallbackSecretFile.Of(v); name != "" {
		return name, false
	}
	return filepath.Join(settings.DataDir.Of(v), "callback-secret"), true
}
