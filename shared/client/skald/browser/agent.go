package browser

import (
	"context"
	"sync"
	"time"

	"blindpost/shared/client/skald"
)

// codeTTL is short, because the page uses a code at once.
const codeTTL = 2 * time.Minute

// lazyAgent is an agent that connects when it is needed. After a failed attempt to connect it
// rests until it is needed again. Its keys live as long as the process.
type lazyAgent struct {
	life context.Context
	url  string
	dial skald.DialOptions

	mu    sync.Mutex
	store skald.MemoryStore
	story story
	// run ends with the reason why the agent rests; nil before its first start.
	run context.Context
	// rest makes the running agent stop. Like the story's inbox, it changes only while no agent runs.
	rest context.CancelCauseFunc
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
		return l.story.inbox.Agent(), l.run, nil
	}
	// An inbox runs only once. The store carries the keys and the phones to the next.
	in, err := skald.NewInbox(skald.InboxConfig{Label: "Demo agent", AgentConfig: skald.AgentConfig{
		URL:    l.url,
		Config: skald.Config{Store: &l.store, Dial: l.dial, OnEvent: l.event},
	}})
	if err != nil {
		return nil, nil, err
	}
	running, rest := context.WithCancelCause(l.life)
	run, ended := context.WithCancelCause(context.Background())
	l.run, l.rest, l.story.inbox, l.story.run = run, rest, in, running
	go func() {
		rest(in.Run(running))
		ended(context.Cause(running))
	}()
	return in.Agent(), run, nil
}

func (l *lazyAgent) event(ctx context.Context, e skald.Event) {
	if d, ok := e.(skald.Disconnected); ok && !d.WasConnected {
		l.rest(d.Err)
	}
	l.story.event(ctx, e)
}
