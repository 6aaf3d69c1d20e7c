package agentknock

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/netip"
	"sync/atomic"
	"time"

	"blindpost/internal/wire/closenotice"
	"blindpost/shared/dialect/agentknock/attest"
	"blindpost/shared/gateway"
	"blindpost/shared/queue"
	"blindpost/shared/relay"
	"blindpost/shared/relay/core"
)

// This file builds the Dialect from its parts, and passes its jobs to the part that runs them.

// Options configure a Dialect.
type Options struct {
	Limits Limits
	// RemoteIP returns the client's IP address for a request to the HTTP endpoints. If it is nil,
	// there is no limit per address.
	RemoteIP func(*http.Request) netip.Addr
	// Attestation says what a device must prove when it claims an id. By default it need not prove anything.
	Attestation attest.Policy
}

// Dialect is the Agentknock protocol. Its methods are the entry points that the core calls.
type Dialect struct {
	deps *deps
	// limits is the only mutable field, and the parts share it. All other state is in the table or
	// the runtime's memory.
	limits atomic.Pointer[Limits]

	// Each part uses only parts above it.
	store     *store
	outbox    *outbox
	exchanges *exchanges
	sockets   *sockets
	registry  *registry
	frames    *frameHandler
	api       *httpAPI
}

// New makes the dialect on a relay. The caller adds it with r.Use.
func New(r *relay.Relay, o Options) *Dialect {
	deps := depsOf(r)
	d := &Dialect{deps: deps}
	limits := &d.limits
	limits.Store(&o.Limits)
	d.store = &store{deps: deps, limits: limits}
	d.outbox = &outbox{deps: deps, limits: limits, store: d.store, windows: newWindowStore(deps), schedule: d.schedule}
	d.exchanges = &exchanges{deps: deps, limits: limits, store: d.store, outbox: d.outbox}
	d.sockets = &sockets{deps: deps, limits: limits, store: d.store, schedule: d.schedule}
	d.registry = &registry{deps: deps, limits: limits, store: d.store, outbox: d.outbox, exchanges: d.exchanges, sockets: d.sockets, schedule: d.schedule}
	d.frames = &frameHandler{deps: deps, limits: limits, store: d.store, outbox: d.outbox, exchanges: d.exchanges, registry: d.registry}
	d.api = &httpAPI{deps: deps, limits: limits, registry: d.registry, remoteIP: o.RemoteIP, attestation: o.Attestation}
	return d
}

// Features implements core.Dialect.
func (d *Dialect) Features() core.Features {
	return core.Features{
		Gatekeeper:   d,
		MessageStore: d,
		Operated:     d,
		Disconnected: d.Disconnected,
		ReplacedCode: closeReplaced,
		CloseNotice:  d.CloseNotice,
		NewChecker:   d.NewChecker,
	}
}

// SetLimits puts new limits in force, at once.
func (d *Dialect) SetLimits(l Limits) { d.limits.Store(&l) }

// Name is "agentknock".
func (d *Dialect) Name() string { return name }

// The protocol defines no close code for a device connection that a newer one has replaced.
const (
	closeReplaced = gateway.CloseNormal
	replacedText  = "replaced by a newer connection"
)

// CloseNotice makes the frame that tells a peer its close code, for a front that cannot send the code itself.
func (d *Dialect) CloseNotice(code gateway.CloseCode, reason string) core.Frame {
	return core.Frame{Data: closenotice.Notice{Code: uint16(code), Reason: reason}.Encode(), Text: true}
}

// Kinds of jobs, without the name of the dialect. retired_jobs.go has two more, which only earlier releases send.
const (
	jobDeliver = "deliver" // posts a message again after a failure
	jobEvict   = "evict"   // closes connections of a suspended or revoked client
	jobPurge   = "purge"   // deletes what is left of a deleted device
)

// jobBody is the body of a job. It holds only ids. Every job names a device; jobEvict also names a client, and jobDeliver
// a client, an exchange and the connection to post to (or toDevice).
type jobBody struct {
	Device     string       `json:"d,omitempty"`
	Generation string       `json:"g,omitempty"`
	Client     string       `json:"c,omitempty"`
	Request    string       `json:"r,omitempty"`
	Conn       gateway.Conn `json:"n,omitempty"`
}

func (b jobBody) keys() deviceKeys { return deviceKeys{b.Device, b.Generation} }

// scheduler enqueues a job of this protocol.
type scheduler func(ctx context.Context, kind string, b jobBody, at time.Time) error

func (d *Dialect) schedule(ctx context.Context, kind string, b jobBody, at time.Time) error {
	body, err := json.Marshal(b)
	if err != nil {
		return fmt.Errorf("encode a job of kind %q: %w", kind, err)
	}
	return d.deps.Jobs.Schedule(ctx, d, kind, body, at)
}

// Job runs a job that this protocol has scheduled.
func (d *Dialect) Job(ctx context.Context, j queue.Job) error {
	var b jobBody
	if err := json.Unmarshal(j.Body, &b); err != nil {
		return fmt.Errorf("malformed job of kind %q", j.Kind)
	}
	switch j.Kind {
	case name + "." + jobDeliver:
		return d.outbox.deliverJob(ctx, b)
	case name + "." + jobEvict:
		return d.sockets.evictJob(ctx, b)
	case name + "." + jobPurge:
		return d.registry.purgeJob(ctx, b)
	case name + "." + jobWake:
		return d.wakeJob(ctx, b)
	case name + "." + jobDrain:
		return d.drainJob(ctx, j, b)
	default:
		return fmt.Errorf("job of unknown kind %q", j.Kind)
	}
}

// Labels returns the label values that this dialect uses in metrics. jobWake and jobDrain need none: only the binary
// counts jobs, and its queue is in memory, so it never runs a job of an earlier release.
func Labels() core.Labels {
	return core.Labels{
		Dialect:  name,
		Roles:    []string{roleDevice, roleClient, rolePairing},
		Refusals: []string{"bad_request", "unauthorized", "forbidden", "not_found", "conflict", "too_many_requests"},
		Frames:   []string{typeMessage, typeAck, typeResume, typeSetClientState, kindFlood, kindOversize, kindUndecodable},
		Jobs:     []string{jobDeliver, jobEvict, jobPurge},
	}
}
