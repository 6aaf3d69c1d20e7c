package demo

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
	"time"

	"blindpost/cmd/blindpost/internal/cli/driver"
	"blindpost/shared/client/skald"
)

// streamProxy is what the published agent calls a pipe that leads to its web page.
const streamProxy = "http-local-proxy"

// pipe has Ana's phone fetch a page from the agent's machine through a pipe, an encrypted byte stream via the relay.
func (d *skaldDemo) pipe(ctx context.Context) error {
	d.chapter("A page through the relay",
		"The agent's machine has a web page that nobody outside can reach. Ana's phone opens a pipe to the agent, and speaks HTTP through it. The relay passes ciphertext from one socket to the other.")
	const secret = "the page that only this household can read"
	d.texts = append(d.texts, secret)
	local, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return d.check(err, "the agent's machine has a page")
	}
	web := &http.Server{ReadHeaderTimeout: 10 * time.Second, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, r.URL.Path+": "+secret)
	})}
	defer func() { _ = web.Close() }()
	go func() { _ = web.Serve(local) }()
	var agent sync.WaitGroup
	served := make(chan error, 1)
	agent.Go(func() { served <- d.servePipe(ctx, local.Addr().String()) })
	err = d.withTimeout(ctx, func(ctx context.Context) error {
		p, err := d.ana.client.OpenPipe(ctx, d.agentKey(), streamProxy, nil)
		if err != nil {
			return err
		}
		defer func() { _ = p.Close() }()
		return fetch(ctx, p, "/inbox", "/inbox: "+secret)
	})
	_ = d.check(err, "Ana's phone shows the page")
	_ = d.check(d.withTimeout(ctx, func(ctx context.Context) error {
		select {
		case err := <-served:
			return err
		case <-ctx.Done():
			return errors.New("the pipe is still open")
		}
	}), "she closes it, and the pipe ends for the agent too")
	return nil
}

// servePipe is what an agent does: it accepts one pipe and joins it to the server at addr.
func (d *skaldDemo) servePipe(ctx context.Context, addr string) error {
	return d.withTimeout(ctx, func(ctx context.Context) error {
		e, err := driver.Await(ctx, d.agentEvents, "a pipe", func(e skald.PipeInvited) bool { return e.StreamType == streamProxy })
		if err != nil {
			return err
		}
		if e.From != d.ana.key() {
			return errors.New("the invitation is not from Ana")
		}
		p, err := d.agent.AcceptPipe(ctx, e)
		if err != nil {
			return err
		}
		defer func() { _ = p.Close() }()
		var dialer net.Dialer
		local, err := dialer.DialContext(ctx, "tcp", addr)
		if err != nil {
			return fmt.Errorf("failed to reach the page: %w", err)
		}
		go func() {
			_, _ = io.Copy(p, local) // ends with the pipe
		}()
		_, err = io.Copy(local, p)
		_ = local.Close()
		return err
	})
}

// fetch requests path by HTTP through a pipe, and compares the body with want.
func fetch(ctx context.Context, p io.ReadWriter, path, want string) error {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://agent.invalid"+path, nil)
	if err != nil {
		return err
	}
	if err := r.Write(p); err != nil {
		return err
	}
	res, err := http.ReadResponse(bufio.NewReader(p), r)
	if err != nil {
		return fmt.Errorf("failed to read the answer: %w", err)
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	if err == nil && string(body) != want {
		err = errors.New("it shows something else")
	}
	return err
}
