package backend

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/internal/test/bubble"
	"blindpost/internal/test/harness"
)

func TestABlockedWriteDoesNotKeepTheState(t *testing.T) {
	for name, block := range map[string]func(b *harness.Backend, p *phone) (calls int){
		"stored sends": func(b *harness.Backend, p *phone) int {
			for n := range 3 {
				b.Request("send", p.numbered(n))
			}
			return 3
		},
		"a live send": func(b *harness.Backend, p *phone) int {
			b.Request("send", p.live())
			return 1
		},
		"pair": func(b *harness.Backend, _ *phone) int {
			b.Request("pair", "")
			b.Request("cancel_pairing", "")
			return 2
		},
		"the request that follows the last live send": func(*harness.Backend, *phone) int { return 0 },
	} {
		t.Run(name, func(t *testing.T) {
			bubble.In(t, func(t *testing.T, w *bubble.World) {
				state := newState(t)
				network := &proxy{w: w}
				b := startWith(w, state, network.options())
				p := pair(w, b)
				want(t, b.Call("send", p.live()), `{"result":{"id":"?"}}`)
				network.fail()
				calls := block(b, p)
				b.CloseInput()

				want(t, start(w, state).Call("status", ""), `{"result":{"phones":[{"approved":true}]}}`)
				b.Ends(0)
				for range calls {
					wantReason(t, b.Response(), "stopped")
				}
				w.Sleep(time.Minute) // for the goroutines that would end with the first child's process
			})
		})
	}
}

func TestBlockedWritesToBothSidesDoNotKeepTheState(t *testing.T) {
	bubble.In(t, func(t *testing.T, w *bubble.World) {
		state := newState(t)
		b := start(w, state)
		p := pair(w, b)
		b.Input("").Ends(0)

		unread, output := io.Pipe()
		defer unread.Close()
		network := &proxy{w: w}
		stuck := harness.Go(t, "agent --json", func(ctx context.Context, in io.Reader, out io.Writer) int {
			return Run(ctx, cli.Env{Stdin: in, Stdout: output, Stderr: out}, Options{Relay: "ws://localhost", State: state, Dial: network.options()})
		})
		w.Sleep(time.Minute)
		network.fail()
		stuck.Input(strings.Repeat(call("send", p.numbered(0))+"\n", 3))

		want(t, start(w, state).Call("status", ""), `{"result":{"phones":[{"approved":true}]}}`)
		stuck.Ends(0)
		w.Sleep(time.Minute)
	})
}

func TestAnAcknowledgedJobCanSendItsResultAfterSIGTERM(t *testing.T) {
	bubble.In(t, func(t *testing.T, w *bubble.World) {
		b := start(w, newState(t))
		p := pair(w, b)
		must(p.Submit(t.Context(), must(p.NewPayload("job", nil))))
		b.Event(`{"kind":"job"}`)
		b.Ack()
		terminated := time.Now()
		b.Signal(syscall.SIGTERM)
		w.Sleep(callGrace - time.Second)
		want(t, b.Call("send", p.numbered(7)), `{"result":{"id":"?"}}`)
		want(t, string((<-p.messages).Payload.Body), `{"n":7}`)
		b.Ends(0)
		if took := time.Since(terminated); took != callGrace {
			t.Errorf("the child ended %v after SIGTERM, want %v", took, callGrace)
		}
	})
}

func TestTheEndOfTheInputCutsTheGraceShort(t *testing.T) {
	bubble.In(t, func(t *testing.T, w *bubble.World) {
		b := start(w, newState(t))
		b.Event(`{"type":"connected"}`)
		b.Signal(syscall.SIGTERM)
		w.Sleep(time.Second)
		closed := time.Now()
		b.Input("").Ends(0)
		if took := time.Since(closed); took != 0 {
			t.Errorf("the child ended %v after its input, want at once", took)
		}
	})
}

func TestOnlyAnIdleChildIsHurried(t *testing.T) {
	for name, tt := range map[string]struct {
		signals []os.Signal
		waits   bool
		want    time.Duration
	}{
		"a second SIGTERM":         {signals: []os.Signal{syscall.SIGTERM, syscall.SIGTERM}},
		"Ctrl-C at a terminal":     {signals: []os.Signal{os.Interrupt}},
		"one SIGTERM":              {signals: []os.Signal{syscall.SIGTERM}, want: callGrace},
		"Ctrl-C, but a call waits": {signals: []os.Signal{os.Interrupt}, waits: true, want: callGrace},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.In(t, func(t *testing.T, w *bubble.World) {
				signals := make(chan os.Signal)
				defer close(signals)
				options := Options{Relay: "ws://localhost", State: newState(t), Dial: dialOptions(w)}
				b := &harness.Backend{Process: harness.Go(t, "agent --json", func(ctx context.Context, in io.Reader, out io.Writer) int {
					if err := run(ctx, hurryOn(signals), cli.Env{Stdin: in, Stdout: out}, options); err != nil {
						t.Error(err)
					}
					return 0
				})}
				b.Event(`{"type":"connected"}`)
				if tt.waits {
					b.Request("next", "")
				}
				w.Settle()
				began := time.Now()
				for _, s := range tt.signals {
					b.Signal(s) // this ends the context, as main does
					signals <- s
				}
				<-b.Done()
				if took := time.Since(began); took != tt.want {
					t.Errorf("the child ended after %v, want %v", took, tt.want)
				}
			})
		})
	}
}

func (p *phone) live() string { return fmt.Sprintf(`{"phone":%q,"kind":"typing","live":true}`, p.key) }
