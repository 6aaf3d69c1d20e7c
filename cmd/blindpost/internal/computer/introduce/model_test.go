package introduce

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/computer/daemon"
	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
	"blindpost/cmd/blindpost/internal/computer/daemon/statefile"
	"blindpost/internal/app/card"
	"blindpost/shared/client/skald"
)

// model simulates phones and other computers, the hosts, in memory. The real introducer, which pairs its phones with
// the hosts, runs against it. Unlike the introducer, the model knows which device is behind each key. A device is
// identified by its key at the introducer.
type model struct {
	mu      sync.Mutex
	lastKey uint32
	paired  []statefile.Phone
	removed []skald.PublicKey
	list    []byte
	hosts   []*modelHost
	log     []string
	// onCard, if set, runs while a card waits on the phone with this name.
	onCard func(phone string)
	// stepsLeft, if it is not negative, is the number of effects after which the command is killed.
	stepsLeft int
}

type modelHost struct {
	name    string
	key     skald.PublicKey
	phones  []modelPhone
	records []ipc.Introduction
	// tokenUsed receives a value when the phone is given the token of the open window.
	tokenUsed chan bool
	// pairingTime is how long the phone then takes to pair.
	pairingTime time.Duration
	isDown      bool
	// freezesAt, if set, reports whether the host stops answering at a request. With freezesAfterToken it does so later.
	freezesAt         func(request) bool
	freezesAfterToken bool
}

type modelPhone struct {
	name        string
	key, device skald.PublicKey
	pairedAt    time.Time
}

const modelID = "the introducer"

var errKilled = errors.New("the command was killed")

func newModel(hosts ...string) *model {
	m := &model{list: []byte("{}"), stepsLeft: -1}
	for _, name := range hosts {
		m.hosts = append(m.hosts, &modelHost{name: name, key: m.newKey()})
	}
	return m
}

func (m *model) newKey() (key skald.PublicKey) {
	m.lastKey++
	binary.BigEndian.PutUint32(key[:], m.lastKey)
	return key
}

func (m *model) logf(format string, args ...any) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.log = append(m.log, fmt.Sprintf(format, args...))
}

// step runs one effect of the command, unless the command has been killed.
func (m *model) step(effect func()) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.stepsLeft == 0 {
		return errKilled
	}
	m.stepsLeft--
	effect()
	return nil
}

func freeName(wanted string, isTaken func(string) bool) string {
	name := wanted
	for n := 2; isTaken(name); n++ {
		name = fmt.Sprint(wanted, " ", n)
	}
	return name
}

func (m *model) pairHere(wanted string) statefile.Phone {
	time.Sleep(time.Second)
	name := freeName(wanted, func(name string) bool {
		return slices.ContainsFunc(m.paired, func(p statefile.Phone) bool { return p.Name == name })
	})
	phone := statefile.Phone{Name: name, Key: m.newKey(), PairedAt: time.Now()}
	m.paired = append(m.paired, phone)
	return phone
}

func (m *model) introducer(hosts []*modelHost) *introducer {
	in := &introducer{id: modelID, store: m, ownPhones: m, start: m.start}
	in.Env.Stdout = io.Discard
	in.Note = m.logf
	in.CommandLine = func(command string, args ...string) string { return command + " " + strings.Join(args, " ") }
	in.Confirm = func(context.Context, string) bool { return true }
	for _, h := range hosts {
		in.Targets = append(in.Targets, Target{argument: h.name, name: h.name, isSSH: true})
	}
	return in
}

func (m *model) StoredPhones() ([]statefile.Phone, []skald.PublicKey, error) {
	return slices.Clone(m.paired), slices.Clone(m.removed), nil
}

func (m *model) HostList() (list statefile.HostList, err error) {
	err = json.Unmarshal(m.list, &list)
	return list, err
}

func (m *model) UpdateHostList(change func(*statefile.HostList)) error {
	return m.step(func() {
		list, _ := m.HostList()
		change(&list)
		m.list, _ = json.Marshal(list)
	})
}

func (m *model) RemoveByKey(_ context.Context, key skald.PublicKey) error {
	return m.step(func() {
		m.paired = slices.DeleteFunc(m.paired, func(p statefile.Phone) bool { return p.Key == key })
		m.removed = append(m.removed, key)
	})
}

func (m *model) host(name string) *modelHost {
	return m.hosts[slices.IndexFunc(m.hosts, func(h *modelHost) bool { return h.name == name })]
}

// Introduce plays an honest phone whose owner taps "Pair".
func (m *model) Introduce(_ context.Context, shown card.Card, o daemon.Options) (answer daemon.Answer, _ func([]string), _ error) {
	position := slices.IndexFunc(m.paired, func(p statefile.Phone) bool { return p.Name == o.Phones[0] })
	time.Sleep(time.Duration(1+position) * time.Second)
	if m.onCard != nil {
		m.onCard(o.Phones[0])
	}
	answer.Yes = true
	err := m.step(func() {
		for _, c := range shown.Computers {
			key := m.newKey()
			status := "new"
			if known := m.host(c.Name).pairingOf(m.paired[position].Key); known != nil {
				key = known.key
				status = "paired"
			}
			answer.Answers = append(answer.Answers, []string{key.Hex(), skald.ExchangeKey{}.Hex(), status})
		}
	})
	return answer, func(tokens []string) {
		for i, token := range tokens {
			if token != "" {
				m.host(shown.Computers[i].Name).tokenUsed <- true
			}
		}
	}, err
}

func (m *model) start(ctx context.Context, _ cli.Env, t Target) (*process, error) {
	h := m.host(t.name)
	if h.isDown {
		return nil, errors.New("no route to host")
	}
	h.tokenUsed = make(chan bool, 1)
	ctx, stop := context.WithCancel(ctx)
	requests, input := io.Pipe()
	context.AfterFunc(ctx, func() { requests.Close() })
	p := &process{input: input, lines: make(chan string), stop: stop, failure: errKilled}
	go func() {
		defer close(p.lines)
		send := func(r reply) {
			line, _ := json.Marshal(r)
			p.lines <- string(line)
		}
		for lines := json.NewDecoder(requests); ; {
			var req request
			if lines.Decode(&req) != nil || m.serve(ctx, h, req, send) != nil {
				return
			}
			send(reply{Version: hostVersion, ID: "skald/" + h.key.Hex(), Host: h.describe()})
		}
	}()
	return p, nil
}

func (m *model) serve(ctx context.Context, h *modelHost, req request, send func(reply)) error {
	// Each host has its own latency, so that a seed always leads to the same order.
	latency := time.Millisecond + time.Duration(slices.Index(m.hosts, h))*time.Microsecond
	time.Sleep(latency)
	isFrozen := h.freezesAt != nil && h.freezesAt(req)
	if req.Pair != nil && !req.Pair.IsAlreadyPaired && !isFrozen {
		send(reply{Token: h.key.Hex()})
		<-h.tokenUsed
		time.Sleep(latency + h.pairingTime)
		isFrozen = h.freezesAfterToken
	}
	switch {
	case isFrozen:
		<-ctx.Done()
		return ctx.Err()
	case req.Remove != nil:
		return m.step(func() { h.remove(req.Remove.KeyAtHost) })
	case req.Pair != nil:
		return errors.Join(m.step(func() { h.introduce(*req.Pair) }), m.step(func() { h.replace(*req.Pair) }))
	}
	return nil
}

func (h *modelHost) pairingOf(device skald.PublicKey) *modelPhone {
	if i := slices.IndexFunc(h.phones, func(p modelPhone) bool { return p.device == device }); i >= 0 {
		return &h.phones[i]
	}
	return nil
}

func (h *modelHost) add(wanted string, key, device skald.PublicKey) {
	name := freeName(wanted, func(name string) bool {
		return slices.ContainsFunc(h.phones, func(p modelPhone) bool { return p.name == name })
	})
	h.phones = append(h.phones, modelPhone{name: name, key: key, device: device, pairedAt: time.Now()})
}

func (h *modelHost) remove(key skald.PublicKey) {
	h.phones = slices.DeleteFunc(h.phones, func(p modelPhone) bool { return p.key == key })
}

func (h *modelHost) introduce(in ipc.Introduction) {
	h.records = slices.DeleteFunc(h.records, func(r ipc.Introduction) bool {
		return r.IntroducerID == in.IntroducerID && r.KeyAtIntroducer == in.KeyAtIntroducer
	})
	h.records = append(h.records, in)
	if !in.IsAlreadyPaired {
		h.add(in.NameAtIntroducer, in.Key, in.KeyAtIntroducer)
	}
}

func (h *modelHost) replace(in ipc.Introduction) {
	if i := slices.IndexFunc(h.phones, func(p modelPhone) bool { return p.key == in.Replaces }); i >= 0 {
		h.pairingOf(in.KeyAtIntroducer).name = h.phones[i].name
		h.remove(in.Replaces)
	}
}

func (h *modelHost) describe() *daemon.Host {
	d := &daemon.Host{Key: h.key}
	for _, p := range h.phones {
		d.Phones = append(d.Phones, daemon.HostPhone{Name: p.name, Key: p.key, IsReachable: true})
	}
	for _, r := range h.records {
		d.RecordedNames = append(d.RecordedNames, r.NameAtIntroducer)
		p := d.Phone(r.Key)
		switch {
		case p == nil && r.IntroducerID == modelID:
			d.FormerPhones = append(d.FormerPhones, r.KeyAtIntroducer)
		case p == nil:
		case r.IntroducerID == modelID:
			p.KeyAtIntroducer = r.KeyAtIntroducer
			p.NameAtIntroducer = r.NameAtIntroducer
		default:
			p.HasOtherIntroducer = true
		}
	}
	return d
}
