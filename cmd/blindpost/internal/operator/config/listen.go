package config

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"syscall"

	"blindpost/cmd/blindpost/internal/cli/dial"
	"blindpost/shared/settings"
)

// Listen opens the listener of a setting. An error says what to do.
func Listen(v settings.Values, n settings.Key[string]) (net.Listener, error) {
	address := n.Of(v)
	var config net.ListenConfig
	if n.It().Name == settings.Listen.It().Name {
		// The WebSocket server detects dead connections with its own pings and timeouts. TCP keep-alive would only add
		// four system calls to each accept.
		config.KeepAlive = -1
	}
	l, err := config.Listen(context.Background(), "tcp", address)
	switch {
	case err == nil:
		return l, nil
	case dial.Is(err, syscall.EADDRINUSE):
		return nil, v.Wrong(n, "another program is listening on %s: stop it, or choose another address", address)
	case dial.Is(err, syscall.EACCES):
		return nil, v.Wrong(n, "this user may not listen on %s: choose a port above 1023, or give the program CAP_NET_BIND_SERVICE", address)
	case dial.Is(err, syscall.EADDRNOTAVAIL):
		return nil, v.Wrong(n, "this machine has no address %s: choose one of its own, or only a port", address)
	default:
		return nil, v.Wrong(n, "failed to listen: %w", err)
	}
}

// ExplainFolderError adds to an error about the data folder what to do.
func ExplainFolderError(v settings.Values, err error) error {
	switch {
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("%w: let this user write to %s, or choose another folder (--%s)", err, settings.DataDir.Of(v), settings.DataDir.It().Name)
	case errors.Is(err, syscall.ENOTDIR):
		return fmt.Errorf("%w: part of the path is a file, so choose another folder (--%s)", err, settings.DataDir.It().Name)
	}
	return err
}
