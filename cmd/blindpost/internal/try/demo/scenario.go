package demo

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"time"
)

// scenario is what the demos share: a report, chapters and a relay.
type scenario struct {
	*demoReport
	demoSettings
	dir   string     // of the relay
	relay *demoRelay // while it runs
}

// runChapters runs the chapters in order. A chapter returns an error only if later chapters depend
// on what has failed, and that ends the demo.
func (s *scenario) runChapters(ctx context.Context, chapters ...func(context.Context) error) {
	for _, chapter := range chapters {
		err := chapter(ctx)
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			s.tell("The remaining steps depend on this one, so the demo ends here.")
			return
		}
	}
}

// withTimeout runs f with the timeout of one step.
func (s *scenario) withTimeout(ctx context.Context, f func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, s.stepTimeout)
	defer cancel()
	return f(ctx)
}

// startRelay starts the relay and checks its health. With --verbose, its log is printed with the
// narration. path is where its peers connect.
func (s *scenario) startRelay(ctx context.Context, path string) error {
	var show func(string)
	if s.verbose {
		show = func(line string) { s.screen.Print("      relay: %s", line) }
	}
	var err error
	if s.relay, err = s.start(s.dir, s.demoSettings, show); err != nil {
		return s.check(err, "the relay starts")
	}
	return s.check(s.withTimeout(ctx, s.relay.healthy), "it serves %s, and the certificate is the one just made for it", s.relay.url(path))
}

// stopRelay ends the relay, once.
func (s *scenario) stopRelay(ctx context.Context) {
	if s.relay == nil {
		return
	}
	// ctx may have ended; the database must be closed all the same.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
	defer cancel()
	if err := s.relay.stop(ctx); err != nil {
		s.screen.Warn("demo: the relay did not stop cleanly: %v", err)
	}
	s.relay = nil
}

// stopAndCollect stops the relay and returns all that it has written: its files, its log, and what it gave
// to the push provider. howMuch is a sentence that gives their sizes.
func (s *scenario) stopAndCollect(ctx context.Context) (contents [][]byte, howMuch string, err error) {
	relay := s.relay
	s.stopRelay(ctx)
	files, err := relay.files()
	if err != nil {
		return nil, "", s.check(err, "the relay's files can be read")
	}
	pushes, _ := relay.pushes.to("")
	log := relay.log.bytes()
	size := len(slices.Concat(files...))
	lines := bytes.Count(log, []byte("\n"))
	return slices.Concat([][]byte{log}, pushes, files), fmt.Sprintf("%d files with %d KiB, %d lines of log, %d pushes.", len(files), size>>10, lines, len(pushes)), nil
}
