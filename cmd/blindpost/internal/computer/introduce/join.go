package introduce

import (
	"cmp"
	"context"
	"errors"
	"regexp"
	"slices"
	"time"

	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/cmd/blindpost/internal/computer/daemon"
	"blindpost/shared/base/backoff"
)

const (
	// joinsPerMinute leaves room below a relay's default of 30 new connections, because hosts often share an address.
	joinsPerMinute = 20
	// limitedPause and limitedAttempts outlast the minute for which a relay refuses an address all the same.
	limitedPause    = 25 * time.Second
	limitedAttempts = 4
)

var idPattern = regexp.MustCompile(`^skald/[0-9a-f]{64}$`)

// pace has the times of the latest joins.
type pace []time.Time

// wait returns when another join stays within joinsPerMinute. It calls waiting before a pause.
func (p *pace) wait(ctx context.Context, waiting func()) error {
	if len(*p) == joinsPerMinute {
		pause := time.Until((*p)[0].Add(time.Minute))
		if pause > limitedPause {
			waiting()
		}
		if err := backoff.Sleep(ctx, pause); err != nil {
			return err
		}
		*p = (*p)[1:]
	}
	*p = append(*p, time.Now())
	return nil
}

// connect starts the hosts one after another, because ssh may ask for a password.
func (in *introducer) connect(ctx context.Context) {
	for _, t := range in.Targets {
		if ctx.Err() != nil {
			return
		}
		h := &host{Target: t}
		in.hosts = append(in.hosts, h)
		var err error
		h.process, err = start(ctx, in.Env, t)
		if t.isSSH && errors.Is(err, errNotInstalled) {
			h.process, err = start(ctx, in.Env, t.inUsualFolders())
		}
		if err == nil {
			err = in.join(ctx, h)
		}
		if err != nil {
			in.drop(h, err)
		}
	}
}

// join connects a host to the relay, or finds that it needs admission.
func (in *introducer) join(ctx context.Context, h *host) error {
	r, err := in.askToJoin(ctx, h)
	if err != nil {
		return err
	}
	name := []rune(cmp.Or(h.name, terminal.SanitizeLine(r.Name)))
	h.name = string(name[:min(len(name), daemon.MaxName)])
	h.needsAdmission = r.NotAdmitted
	if r.Failure != "" && !r.NotAdmitted {
		return errors.New(r.Failure)
	}
	if !idPattern.MatchString(r.ID) || (r.Host == nil && !r.NotAdmitted) {
		return errors.New("its answer cannot be read")
	}
	h.id = r.ID
	if r.Host != nil {
		h.Host = *r.Host
	}
	isTwin := func(other *host) bool {
		return other != h && other.process != nil && (other.id == h.id || (r.Host != nil && other.Key == h.Key))
	}
	if h.id == in.id {
		in.Note("%s is this computer, and is left out.", h.title())
		h.close()
	} else if i := slices.IndexFunc(in.hosts, isTwin); i >= 0 {
		return errors.New("it has the same identity as " + in.hosts[i].title() + ", and each computer needs a state of its own")
	}
	return nil
}

func (in *introducer) askToJoin(ctx context.Context, h *host) (reply, error) {
	waiting := func() { in.Note("waiting, to stay within the relay's limit on new connections") }
	j := join{Introducer: in.id, Relay: in.relay(), CA: in.settings.CA, AppURL: in.settings.AppURL, Name: h.name}
	for attempt := 1; ; attempt++ {
		if err := in.pace.wait(ctx, waiting); err != nil {
			return reply{}, err
		}
		h.process.send(request{Join: &j})
		r, err := h.process.receive(ctx)
		if err != nil || !r.Limited || attempt == limitedAttempts {
			return r, err
		}
		waiting()
		if err := backoff.Sleep(ctx, limitedPause); err != nil {
			return reply{}, err
		}
	}
}
