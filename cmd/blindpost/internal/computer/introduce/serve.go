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
	"time"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/cli/dial"
	"blindpost/cmd/blindpost/internal/computer/daemon"
	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
	"blindpost/cmd/blindpost/internal/computer/daemon/statefile"
)

// relayWait bounds a host's wait for the relay. It is shorter than replyWait, so that the introducer learns the cause.
const relayWait = replyWait - 5*time.Second

var (
	errPhonesChanged = errors.New("another phone has been paired there meanwhile: run this again")
	errRelaySilent   = errors.New("it gets no answer from the relay")
)

// hostEnd runs on a host, and answers the requests of the introducer, which is the computer where the user has run
// `pair --ssh` or `phones remove --ssh`.
type hostEnd struct {
	env    cli.Env
	state  string
	name   string // of --computer
	client daemon.Client
	out    *json.Encoder
	// described is the description that the introducer has received last.
	described daemon.Host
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

// answer carries out a request, and returns its final reply.
func (h *hostEnd) answer(ctx context.Context, req request) (r reply) {
	bounded, cancel := context.WithTimeoutCause(ctx, relayWait, errRelaySilent)
	defer cancel()
	place, err := h.client.Place()
	switch {
	case err != nil:
	case place.IsSecret():
		err = fmt.Errorf("it runs with %v: name the state that was exported instead, and export that again", place)
	case req.Join != nil:
		r, err = h.join(bounded, place, *req.Join)
	case req.Pair != nil:
		r, err = h.pair(ctx, *req.Pair)
	case req.List != nil:
		r, err = h.list(bounded, place, *req.List)
	case req.Remove != nil:
		r, err = h.remove(bounded, place, *req.Remove)
	default:
		err = errors.New("its blindpost is too old for this request: upgrade it")
	}
	r.Version = hostVersion
	if r.Host != nil {
		h.described = *r.Host
	}
	if err != nil {
		r.Failure = h.client.WithState(err).Error()
		r.NotAdmitted = errors.Is(err, ipc.ErrNotAdmitted)
		r.RateLimited = errors.Is(err, ipc.ErrRateLimited) && !r.NotAdmitted
	}
	return r
}

// withHost returns the reply with a description of the host, unless err says that there is none.
func (r reply) withHost(description daemon.Host, err error) (reply, error) {
	if err == nil {
		r.Host = &description
	}
	return r, err
}

// pair withholds the token if the host has a phone of which the introducer knew nothing when it decided. While the
// window is open no further phone can pair.
func (h *hostEnd) pair(ctx context.Context, in ipc.Introduction) (reply, error) {
	failure := h.client.PairIntroduced(ctx, in, func(token string) error {
		present, err := h.client.DescribeHost(in.IntroducerID)
		if err != nil {
			return err
		}
		if hasGainedPhone(h.described, present) {
			return errPhonesChanged
		}
		return h.out.Encode(reply{Token: token})
	})
	// The introducer ignores a description that comes in place of a token, so it must not count as received.
	if errors.Is(failure, errPhonesChanged) {
		return reply{}, failure
	}
	r, err := reply{}.withHost(h.client.CheckHost(ctx, in.IntroducerID)) // a failed pairing may have changed the phones too
	return r, cmp.Or(failure, err)
}

func (h *hostEnd) list(ctx context.Context, place statefile.Place, req listRequest) (reply, error) {
	r, err := reply{}.withHost(h.client.DescribeHost(req.IntroducerID))
	if errors.Is(err, ipc.ErrNotPaired) {
		return reply{Host: &daemon.Host{}}, nil
	}
	if err != nil {
		return r, err
	}
	s, err := place.Settings()
	if err != nil {
		return r, err
	}
	r.Name = cmp.Or(h.name, s.Computer)
	r.ID, err = daemon.ID(ctx, place)
	return r, err
}

func (h *hostEnd) remove(ctx context.Context, place statefile.Place, req removeRequest) (reply, error) {
	// The host may have introduced the phone to further computers itself.
	unrecorded := RecordRemoval(place, func(p statefile.Phone) bool { return p.Key == req.KeyAtHost })
	failure := h.client.RemoveByKey(ctx, req.KeyAtHost)
	r, err := reply{}.withHost(h.client.DescribeHost(req.IntroducerID))
	return r, cmp.Or(failure, err, unrecorded)
}

func (h *hostEnd) join(ctx context.Context, place statefile.Place, j joinRequest) (r reply, _ error) {
	s, err := place.Settings()
	if err != nil {
		return r, err
	}
	switch {
	case s.Relay == "":
		s = statefile.Settings{Relay: j.Relay, CA: j.CA, AppURL: j.AppURL, Computer: cmp.Or(h.name, j.Name, h.ownName())}
	case !dial.SameRelay(s.Relay, j.Relay) && !dial.SameRelay(s.PublicURL, j.Relay):
		return r, fmt.Errorf("it uses another relay, %s, and is left unchanged: `blindpost move` there changes that", cmp.Or(s.PublicURL, s.Relay))
	}
	r.Name = cmp.Or(h.name, s.Computer)
	r.ID, err = daemon.ID(ctx, place)
	if err != nil {
		return r, err
	}
	if r.ID == j.IntroducerID { // a copy of the introducer's state would take away its connection to the relay
		r.Host = &daemon.Host{}
		return r, nil
	}
	if err := h.client.Connect(ctx, s); err != nil {
		return r, err
	}
	return r.withHost(h.client.CheckHost(ctx, j.IntroducerID))
}

// ownName returns the computer's host name. A state other than the default one is named after its file instead.
func (h *hostEnd) ownName() string {
	if h.state != h.env.StateFile("ask") {
		file := filepath.Base(h.state)
		return cmp.Or(strings.TrimSuffix(file, filepath.Ext(file)), file)
	}
	name, _ := os.Hostname()
	return cmp.Or(name, "computer")
}
