package browser

import (
	"context"
	"encoding/hex"
	"sync"
	"time"

	"blindpost/shared/client/skald"
)

// codeTTL is short, because the page uses a code at once.
const codeTTL = 2 * time.Minute

// lazyAgent is the demo agent, which connects on demand. After a failed connection attempt it stops
// until it is needed again. Its keys last as long as the process.
type lazyAgent struct {
	lifetime context.Context
	url      string
	dial     skald.DialOptions
	admit    func(id string)

	mu           sync.Mutex
	store        skald.MemoryStore
	conversation conversation
	// run is cancelled when the agent stops, with the reason as its cause. It is nil before the first start.
	run context.Context
	// stop stops the running agent. Like the conversation's inbox, it changes only while no agent runs.
	stop context.CancelCauseFunc
}

// code opens a pairing window, which replaces the previous one.
func (l *lazyAgent) code(ctx context.Context) (skald.PairingQR, error) {
	agent, run, err := l.start()
	if err != nil {
		return skald.PairingQR{}, err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stop := context.AfterFunc(run, func() { cancel(context.Cause(run)) })
	defer stop()
	if agent.WaitConnected(ctx) != nil {
		return skald.PairingQR{}, context.Cause(ctx)
	}
	window, err := agent.StartPairing(ctx, codeTTL)
	return window.QR, err
}

// start runs the agent unless it is running. The context ends when it has stopped.
func (l *lazyAgent) start() (*skald.Agent, context.Context, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.run != nil && l.run.Err() == nil {
		return l.conversation.inbox.Agent(), l.run, nil
	}
	// An inbox runs only once. The store carries the keys and the phones to the next.
	in, err := skald.NewInbox(skald.InboxConfig{
		Label: "Demo agent",
		URL:   l.url,
		Store: &l.store, Dial: l.dial, OnEvent: l.event,
	})
	if err != nil {
		return nil, nil, err
	}
	if l.admit != nil {
		namespace := in.Agent().Identity().Namespace()
		l.admit("skald/" + hex.EncodeToString(namespace[:]))
	}
	running, stop := context.WithCancelCause(l.lifetime)
	run, ended := context.WithCancelCause(context.Background())
	l.run = run
	l.stop = stop
	l.conversation.inbox = in
	l.conversation.run = running
	go func() {
		stop(in.Run(running))
		ended(context.Cause(running))
	}()
	return in.Agent(), run, nil
}

func (l *lazyAgent) event(ctx context.Context, e skald.Event) {
	if d, ok := e.(skald.Disconnected); ok && !d.WasConnected {
		l.stop(d.Err)
	}
	l.conversation.event(ctx, e)
}
