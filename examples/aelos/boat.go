package main

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"log"
	"sync"
	"time"

	"blindpost/shared/client/aelos"
)

// startWithin is how long the input may wait for the first connection and its viewers' handshakes.
const startWithin = 5 * time.Second

var errUnconfirmed = errors.New("the connection ended before the relay had confirmed the last snapshot")

// boat samples its input while somebody watches, and discards it otherwise.
type boat struct {
	*aelos.Boat
	log  *log.Logger
	exit context.CancelCauseFunc
	// startReading ends the input's wait. Later calls do nothing.
	startReading func()

	// mu guards what the goroutine of the input shares with that of the connection.
	mu         sync.Mutex
	viewers    int
	sampler    aelos.Sampler
	inputEnded bool

	// allSent is set once all of the input has been sent, and closeAt once the relay has answered the ping after it.
	allSent bool
	closeAt time.Time
}

// publish runs a boat until the end of its input.
func publish(ctx context.Context, r relay, keys aelos.KeyPair, viewers []aelos.PublicKey, input io.Reader) error {
	ctx, exit := context.WithCancelCause(ctx)
	defer exit(nil)
	config := aelos.BoatConfig{Keys: keys, Apps: viewers, Random: rand.Reader}
	// Without this wait, a file would be read and discarded before the boat knows that somebody watches.
	starting, startReading := context.WithTimeout(ctx, startWithin)
	defer startReading()
	b := &boat{Boat: aelos.NewBoat(config), log: r.log, exit: exit, startReading: startReading}
	go func() {
		<-starting.Done()
		b.endInput(readDeltas(input, b.add, r.log))
	}()
	if err := r.stayConnected(ctx, b); !errors.Is(err, errFinished) {
		return err
	}
	return nil
}

func (b *boat) add(r aelos.Reading) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.viewers == 0 {
		return nil
	}
	return b.sampler.Add(r)
}

func (b *boat) endInput(err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.inputEnded = true
	if err != nil {
		b.exit(err)
	} else if b.viewers == 0 {
		b.log.Print("the input has ended while nobody watches, so its last readings are not sent")
		b.exit(errFinished)
	}
}

func (b *boat) onEvent(event aelos.Event) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch e := event.(type) {
	case aelos.Welcomed:
		b.log.Print("connected")
	case aelos.Watched, aelos.Secured:
		b.setViewers(len(b.Secured()))
		if b.viewers == b.Watchers() {
			b.startReading()
		}
	case aelos.Rejected:
		b.log.Printf("ignored viewer %v, whose public key may be missing: %v", e.Tag, e.Err)
	case aelos.Ponged:
		if b.allSent {
			// On API Gateway the ping and the close can both overtake the last snapshot, and the relay drops the frames
			// of a boat that has gone. The pong shows only that the gateway has that snapshot, so give it a window.
			b.closeAt = time.Now().Add(aelos.Window)
		}
	}
	if b.inputEnded && b.viewers == 0 {
		return errFinished
	}
	return nil
}

// setViewers needs b.mu.
func (b *boat) setViewers(n int) {
	if n != b.viewers {
		b.log.Print("viewers: ", n)
	}
	b.viewers = n
	if n == 0 {
		b.sampler = aelos.Sampler{} // the next viewer must not get old readings
	}
}

func (b *boat) onTick(now time.Time) ([]aelos.Message, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.viewers == 0 {
		return nil, nil
	}
	if b.isConfirmed() && !now.Before(b.closeAt) {
		return nil, errFinished
	}
	if b.allSent {
		return nil, nil
	}
	messages, err := b.Publish(b.sampler.Flush(now))
	b.allSent = b.inputEnded && b.sampler.Len() == 0
	if b.allSent {
		messages = append(messages, aelos.PingMessage())
	}
	return messages, err
}

func (b *boat) isConfirmed() bool { return !b.closeAt.IsZero() }

func (b *boat) onDisconnect() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.setViewers(0)
	if b.isConfirmed() {
		b.exit(errFinished)
	} else if b.inputEnded {
		b.exit(errUnconfirmed)
	}
}
