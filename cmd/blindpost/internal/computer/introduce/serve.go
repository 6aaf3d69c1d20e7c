package introduce

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/cli/dial"
	"blindpost/cmd/blindpost/internal/computer/daemon"
)

// hostEnd answers an introducer.
type hostEnd struct {
	env    cli.Env
	state  string
	name   string // of --computer
	client daemon.Client
	out    *json.Encoder
}

// Serve is the host's end, on standard input and output. The end of the input cancels what is in progress.
func Serve(ctx context.Context, e cli.Env, state, name string) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	h := hostEnd{env: e, state: state, name: name, client: daemon.NewClient(state, e), out: json.NewEncoder(e.Stdout)}
	if _, err := fmt.Fprintf(e.Stdout, "\n%s\n", greeting); err != nil {
		return err
	}
	requests := make(chan request, 1)
	go func() {
		defer cancel()
		lines := bufio.NewScanner(e.Stdin)
		lines.Buffer(nil, maxLine)
		for lines.Scan() {
			var r request
			if json.Unmarshal(lines.Bytes(), &r) != nil {
				return
			}
			requests <- r
		}
	}()
	for {
		select {
		case r := <-requests:
			if err := h.out.Encode(h.answer(ctx, r)); err != nil {
				return err
			}
		case <-ctx.Done():
			return nil
		}
	}
}

func (h hostEnd) answer(ctx context.Context, r request) (last reply) {
	var introducer string
	var err error
	switch {
	case r.Join != nil:
		introducer = r.Join.Introducer
		last, err = h.join(ctx, *r.Join)
	case r.Pair != nil:
		introducer = r.Pair.By
		err = h.client.PairIntroduced(ctx, *r.Pair, func(token string) error { return h.out.Encode(reply{Token: token}) })
	default:
		err = errors.New("its blindpost is too old for this request: upgrade it")
	}
	// A pairing that has failed may have changed the phones too.
	if err == nil || r.Pair != nil {
		host, failed := h.client.Host(ctx, introducer)
		if failed == nil {
			last.Host = &host
		}
		err = cmp.Or(err, failed)
	}
	if err != nil {
		last.Failure = err.Error()
		last.NotAdmitted = errors.Is(err, daemon.ErrNotAdmitted)
		last.Limited = errors.Is(err, daemon.ErrRateLimited) && !last.NotAdmitted
	}
	return last
}

func (h hostEnd) join(ctx context.Context, j join) (r reply, _ error) {
	place, err := h.client.Place()
	if err != nil {
		return r, err
	}
	if place.IsSecret() {
		return r, fmt.Errorf("it runs with %v: introduce the state that was exported, and export that again", place)
	}
	s, err := place.Settings()
	if err != nil {
		return r, err
	}
	switch {
	case s.Relay == "":
		s = daemon.Settings{Relay: j.Relay, CA: j.CA, AppURL: j.AppURL, Computer: cmp.Or(h.name, j.Name, h.ownName())}
	case !dial.SameRelay(s.Relay, j.Relay) && !dial.SameRelay(s.PublicURL, j.Relay):
		return r, fmt.Errorf("it uses another relay, %s, and is left unchanged: `blindpost move` there changes that", cmp.Or(s.PublicURL, s.Relay))
	}
	r.Name = cmp.Or(h.name, s.Computer)
	r.ID, err = place.ID(ctx)
	if err != nil {
		return r, err
	}
	return r, h.client.Connect(ctx, s)
}

// ownName tells a second state apart from the computer that holds it.
func (h hostEnd) ownName() string {
	if h.state != h.env.StateFile("ask") {
		file := filepath.Base(h.state)
		return cmp.Or(strings.TrimSuffix(file, filepath.Ext(file)), file)
	}
	name, _ := os.Hostname()
	return cmp.Or(name, "computer")
}
