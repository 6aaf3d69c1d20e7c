package server

import (
	"context"
	"net"
	"net/http"

	"blindpost/internal/util/trylisten"
)

type listenerKey struct{}

// listenerContext records which listener has accepted a connection without TLS.
func listenerContext(l net.Listener) context.Context {
	if counted, ok := l.(limitListener); ok {
		return context.WithValue(context.Background(), listenerKey{}, counted.Listener)
	}
	return context.Background()
}

// trialListenerOf returns the listener of the setting try-listen if the request has arrived there, and
// otherwise nil. That listener serves local trials on loopback, and is the only one that needs neither
// TLS nor a proxy.
func trialListenerOf(r *http.Request) *trylisten.Listener {
	l, _ := r.Context().Value(listenerKey{}).(*trylisten.Listener)
	return l
}
