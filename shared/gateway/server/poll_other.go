//go:build !linux

package server

import (
	"errors"
	"syscall"
)

// poller watches nothing on this system, so each connection keeps its read goroutine.
type poller struct{}

func (*poller) add(*conn, *socket) {}
func (*poller) remove(*conn)       {}
func (*poller) tidy()              {}

func readNow(syscall.RawConn, []byte) (int, error) { return 0, errors.ErrUnsupported }
