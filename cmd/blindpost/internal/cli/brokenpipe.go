package cli

import (
	"os"
	"os/signal"
	"syscall"
)

// SurviveBrokenPipes is for servers. For the rest of the process, a write to a standard output or error that has no reader
// returns an error. Otherwise, when journald stops, the next log line ends the process with SIGPIPE, which systemd counts
// as a success and so restarts nothing.
//
// The signal is caught and not ignored, because child processes inherit an ignored signal.
func SurviveBrokenPipes() { signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) }
