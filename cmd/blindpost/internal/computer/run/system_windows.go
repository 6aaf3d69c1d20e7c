package run

import (
	"os"
	"os/signal"
	"syscall"
)

func catchSignals(to chan<- os.Signal) { signal.Notify(to, os.Interrupt, syscall.SIGTERM) }

func restoreIgnored() {}

// forwarder passes nothing on, because the console sends Ctrl-C to all of its processes.
type forwarder struct{}

func newForwarder() *forwarder { return new(forwarder) }

func (*forwarder) close() {}

func (*forwarder) forward(*os.Process, os.Signal, <-chan os.Signal) {}

func endBy(syscall.Signal) {}

func keepDescriptors() (restore func()) { return func() {} }
