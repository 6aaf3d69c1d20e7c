package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"time"

	"github.com/coder/websocket"

	"blindpost/shared/base/backoff"
	"blindpost/shared/client/aelos"
)

const (
	// pingEvery keeps an idle connection open, since API Gateway sends no pings.
	pingEvery = 30 * time.Second
	// timeout bounds a dial, a send, and the wait for a pong.
	timeout = 15 * time.Second

	firstRedial   = 250 * time.Millisecond
	longestRedial = 30 * time.Second
	// stableAfter is how long a connection must last to reset the backoff. API Gateway hides the close code 4001, so
	// there two boats with one id replace each other. This keeps them at the longest delay.
	stableAfter = 2 * longestRedial

	closeReplaced websocket.StatusCode = 4001
)

var (
	errReplaced = errors.New("another connection with the same id has replaced this one")
	// errFinished is how an end says that its work is done.
	errFinished = errors.New("finished")
)

// end is the boat or the viewer. Its methods return the messages to send, or an error that ends the connection.
type end interface {
	Hello(token string) aelos.Message
	Receive(aelos.Message) ([]aelos.Message, aelos.Event, error)
	onEvent(aelos.Event) error
	// onTick is called once in each window while there is a connection.
	onTick(now time.Time) ([]aelos.Message, error)
	onDisconnect()
}

// relay says how an end reaches the relay, and where it reports.
type relay struct {
	url, tokenFile string
	options        aelos.DialOptions
	log            *log.Logger
}

// stayConnected redials until the end has finished or was replaced, or until ctx ends.
func (r relay) stayConnected(ctx context.Context, e end) error {
	for failures := 1; ; failures++ {
		began := time.Now()
		err := r.connect(ctx, e)
		if errors.Is(err, errFinished) {
			return errFinished
		}
		if websocket.CloseStatus(err) == closeReplaced {
			return errReplaced // a redial would replace the other one, and so on for ever
		}
		e.onDisconnect()
		if ctx.Err() == nil {
			r.log.Print("no connection to the relay: ", err)
		}
		if time.Since(began) > stableAfter {
			failures = 1
		}
		delay := backoff.After(failures, firstRedial, longestRedial)
		delay -= rand.N(delay / 4) //nolint:gosec // it only spreads the redials of a fleet
		if err := backoff.Sleep(ctx, delay); err != nil {
			return context.Cause(ctx)
		}
	}
}

// connect runs one connection, and returns why it has ended.
func (r relay) connect(ctx context.Context, e end) error {
	token, err := os.ReadFile(r.tokenFile)
	if err != nil {
		return err
	}
	dialing, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	line, _, err := aelos.Dial(dialing, r.url, r.options) //nolint:bodyclose // Dial closes it
	if err != nil {
		return err
	}
	defer line.Abort()
	return r.converse(ctx, line, e, string(trim(token)))
}

func (r relay) converse(ctx context.Context, line *aelos.Line, e end, token string) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	incoming := make(chan aelos.Message)
	lost := make(chan error, 1)
	go func() { lost <- receiveAll(ctx, line, incoming) }()

	windows := time.Tick(aelos.Window)
	pings := time.Tick(pingEvery)
	outgoing := []aelos.Message{e.Hello(token)}
	var last aelos.Message
	spokeAelos := false
	for {
		// A failed send ends the connection. Wait for the reader's error, because only that has the close code.
		_ = send(ctx, line, outgoing)
		var err error
		select {
		case err = <-lost:
		case last = <-incoming:
			outgoing, err = r.handle(e, last)
			spokeAelos = spokeAelos || err == nil
		case <-windows:
			outgoing, err = e.onTick(time.Now())
		case <-pings:
			outgoing = []aelos.Message{aelos.PingMessage()}
		}
		if errors.Is(err, errFinished) {
			_ = line.Close() // nothing is left to lose
		}
		if err != nil {
			return r.explain(err, spokeAelos, last)
		}
	}
}

func (r relay) handle(e end, m aelos.Message) ([]aelos.Message, error) {
	replies, event, err := e.Receive(m)
	if err != nil {
		return nil, err
	}
	if refused, ok := event.(aelos.Refused); ok {
		r.log.Printf("the relay reports %s: %q", refused.Code, refused.Msg)
	}
	return replies, e.onEvent(event)
}

func send(ctx context.Context, line *aelos.Line, all []aelos.Message) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return line.Send(ctx, all...)
}

// receiveAll passes on the relay's messages until the connection ends, or until even a pong is overdue.
func receiveAll(ctx context.Context, line *aelos.Line, incoming chan<- aelos.Message) error {
	for {
		waiting, cancel := context.WithTimeout(ctx, pingEvery+timeout)
		m, err := line.Receive(waiting)
		cancel()
		if errors.Is(waiting.Err(), context.DeadlineExceeded) {
			return fmt.Errorf("it has not answered a ping within %v", timeout)
		}
		if err != nil {
			return err
		}
		select {
		case incoming <- m:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
