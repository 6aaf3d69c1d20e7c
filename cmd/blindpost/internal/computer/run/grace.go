package run

import (
	"context"
	"errors"
	"os"
	"sync"
	"syscall"
	"time"
)

// terminationGrace is how long run may still report after SIGTERM. A service manager sends that signal to every
// process of a unit, often just after the job has died, which is when the report matters most.
const terminationGrace = 5 * time.Second

// shortWait is how long run waits for the relay after a signal, before it queues the report. It leaves most of
// terminationGrace for that. Queueing at once would be worse: the outbox may hold a report back for a batch, and the end
// of a container kills the background process too.
const shortWait = 2 * time.Second

var (
	errInterrupted = errors.New("interrupted")
	errTerminated  = errors.New("timed out after SIGTERM")
	errWaitEnded   = errors.New("the relay has not answered in time")
)

// reportContext returns the context for what run does after the job's end. SIGINT cancels it at once, and SIGTERM
// after terminationGrace. A SIGINT that has already arrived was meant for the job, and is ignored.
//
// The context waiting is for the wait for the relay. It also ends shortWait after SIGTERM. The same holds if the job has
// died of a signal after run itself has got SIGINT or SIGTERM, which ends parent. A job's crash alone shortens nothing:
// nobody is waiting to kill run then, and a queued report would die with its container.
func reportContext(parent context.Context, signals <-chan os.Signal, jobWasSignalled bool) (ctx, waiting context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(context.WithoutCancel(parent))
	waiting, endWait := context.WithCancelCause(ctx)
	shortenWait := sync.OnceFunc(func() { time.AfterFunc(shortWait, func() { endWait(errWaitEnded) }) })
	beginGrace := sync.OnceFunc(func() {
		shortenWait()
		time.AfterFunc(terminationGrace, func() { cancel(errTerminated) })
	})
	if jobWasSignalled {
		context.AfterFunc(parent, shortenWait)
	}
	for len(signals) > 0 {
		if <-signals == syscall.SIGTERM {
			beginGrace()
		}
	}
	go func() {
		for {
			select {
			case s := <-signals:
				if s == os.Interrupt {
					cancel(errInterrupted)
				}
				if s == syscall.SIGTERM {
					beginGrace()
				}
			case <-ctx.Done():
				return
			}
		}
	}()
	return ctx, waiting, func() { cancel(nil) }
}
