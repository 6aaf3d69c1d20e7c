package introduce

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
	"blindpost/cmd/blindpost/internal/computer/daemon/statefile"
	"blindpost/shared/client/skald"
)

// scenario is a random sequence of pairings and removals on one introducer and its hosts.
type scenario struct {
	*model
	t      *testing.T
	random *rand.Rand
	// names has the name that each device has or had on the introducer.
	names map[skald.PublicKey]string
	// seen counts the kinds of events, to show that the scenarios reach them.
	seen map[string]int
}

// userCommand is `pair` with the chosen phone, or `phones remove` if there is none.
type userCommand struct {
	hosts  []*modelHost
	chosen *statefile.Phone
	// name is the phone to replace or remove, and named has the devices that have had it when the user first typed it.
	name  string
	named []skald.PublicKey
}

// The test runs random pairings, replacements and removals on three hosts, with outages and killed commands. A host may
// gain only the chosen phone and lose only the named one, and repeating a finished command must change nothing.
func TestNoHostGainsOrLosesTheWrongPhone(t *testing.T) {
	seen := map[string]int{}
	for seed := range uint64(20) {
		synctest.Test(t, func(t *testing.T) {
			s := scenario{model: newModel("nas", "pi", "web"), t: t, random: rand.New(rand.NewPCG(seed, 0)),
				names: map[skald.PublicKey]string{}, seen: seen}
			s.logf("seed %d", seed)
			for range 25 {
				s.act()
			}
		})
	}
	for _, event := range []string{"gained", "lost by record", "lost by name", "renamed", "interrupted", "name reused"} {
		if seen[event] == 0 {
			t.Errorf("no scenario has the event %q: %v", event, seen)
		}
	}
}

func pick[T any](s scenario, from ...T) T { return from[s.random.IntN(len(from))] }

func (s scenario) require(holds bool, format string, args ...any) {
	s.t.Helper()
	if !holds {
		s.t.Fatalf("%s\n%s", fmt.Sprintf(format, args...), strings.Join(s.log, "\n"))
	}
}

func (s scenario) newPhone(wanted string) statefile.Phone {
	phone := s.pairHere(wanted)
	s.names[phone.Key] = phone.Name
	s.logf("pair: %s is %.8s", phone.Name, phone.Key.Hex())
	return phone
}

func (s scenario) act() {
	name := pick(s, "Android", "Android", "iPhone")
	if len(s.paired) < 2 {
		s.newPhone(name)
		return
	}
	h := pick(s, s.hosts...)
	phone := pick(s, s.paired...)
	switch s.random.IntN(10) {
	case 0: // a QR code on a host
		if device := pick(s, phone.Key, s.newKey()); h.pairingOf(device) == nil {
			h.add(name, s.newKey(), device)
		}
	case 1:
		h.introduce(ipc.Introduction{IntroducerID: "another", KeyAtIntroducer: s.newKey(), NameAtIntroducer: name, Key: s.newKey()})
	case 2: // a removal on a host
		if len(h.phones) > 0 {
			h.remove(pick(s, h.phones...).key)
		}
	case 3, 4, 5:
		s.runRepeatedly(userCommand{chosen: &phone})
	case 6: // a replacement here, and then on the hosts
		s.logf("phones remove %s", phone.Name)
		s.require(RecordRemoval(s, func(p statefile.Phone) bool { return p.Key == phone.Key }) == nil, "the removal is not recorded")
		s.RemoveByKey(s.t.Context(), phone.Key)
		successor := s.newPhone(pick(s, phone.Name, "Pixel"))
		s.runRepeatedly(userCommand{chosen: &successor, name: phone.Name})
	case 7:
		s.runRepeatedly(userCommand{chosen: &phone, name: name})
	default:
		s.runRepeatedly(userCommand{name: phone.Name})
	}
}

// runRepeatedly runs a command with faults, then without, and then once more. In between, other phones take its name.
func (s scenario) runRepeatedly(c userCommand) {
	for _, i := range s.random.Perm(len(s.hosts))[:1+s.random.IntN(len(s.hosts))] {
		c.hosts = append(c.hosts, s.hosts[i])
	}
	for device, name := range s.names {
		if name == c.name && (c.chosen == nil || device != c.chosen.Key) {
			c.named = append(c.named, device)
		}
	}
	down := pick(s, s.hosts...)
	down.isDown = pick(s, true, false)
	s.stepsLeft = pick(s, -1, s.random.IntN(12))
	hasFailed := s.run(c) != nil
	if hasFailed {
		s.seen["interrupted"]++
	}
	down.isDown = false
	s.stepsLeft = -1
	isUnfinished := (hasFailed && c.chosen == nil) || len(s.outstanding(c.name)) > 0
	if isUnfinished && pick(s, true, false) {
		s.seen["name reused"]++
		s.run(userCommand{hosts: c.hosts, chosen: new(s.newPhone(c.name))})
	}
	err := s.run(c)
	s.require(c.chosen == nil || err == nil, "pair has failed without a fault: %v", err)
	before := s.snapshot()
	phonesHere := len(s.paired)
	s.run(c)
	s.require(slices.EqualFunc(before, s.snapshot(), slices.Equal) && len(s.paired) == phonesHere, "the repetition has changed something")
}

func (s scenario) snapshot() (phones [][]modelPhone) {
	for _, h := range s.hosts {
		phones = append(phones, slices.Clone(h.phones))
	}
	return phones
}

// outstanding returns the hosts that `status` names for a removed phone.
func (s scenario) outstanding(name string) (hosts []string) {
	removals, _ := OutstandingRemovals(s)
	for _, r := range removals {
		for _, h := range r.Hosts {
			if r.Name == name {
				hosts = append(hosts, h.Name)
			}
		}
	}
	return hosts
}

// run runs a command once, and checks all that it has changed.
func (s scenario) run(c userCommand) (err error) {
	var before []modelHost
	for _, h := range s.hosts {
		before = append(before, modelHost{phones: slices.Clone(h.phones), records: slices.Clone(h.records)})
	}
	removedBefore := len(s.removed)
	in := s.introducer(c.hosts)
	if c.chosen == nil {
		_, err = in.remove(s.t.Context(), c.name)
	} else {
		in.Phones = []string{c.chosen.Name}
		in.Replace = c.name
		err = in.pair(s.t.Context())
	}
	s.logf("on %s: pair %q, remove %q: %v", titles(in.hosts), in.Phones, c.name, err)
	for _, device := range s.removed[removedBefore:] {
		s.require(slices.Contains(c.named, device), "the introducer has lost a phone that was not named")
	}
	for i, h := range s.hosts {
		s.checkLosses(c, &before[i], h)
		s.checkPresentPhones(c, &before[i], h, err == nil && slices.Contains(c.hosts, h))
	}
	return err
}

func (s scenario) checkLosses(c userCommand, before, h *modelHost) {
	for _, p := range before.phones {
		if h.pairingOf(p.device) != nil {
			continue
		}
		s.require(c.chosen == nil || h.pairingOf(c.chosen.Key) != nil, "%s has lost %s before it had the successor", h.name, p.name)
		if slices.ContainsFunc(before.records, func(r ipc.Introduction) bool { return r.Key == p.key }) {
			s.seen["lost by record"]++
			s.require(slices.Contains(c.named, p.device), "%s has lost %s, which was not named", h.name, p.name)
			continue
		}
		s.seen["lost by name"]++
		s.require(c.chosen != nil && p.name == c.name, "%s has lost %s without a record", h.name, p.name)
		isExplained := slices.ContainsFunc(before.records, func(r ipc.Introduction) bool {
			wasThereFirst := r.IntroducerID != modelID || slices.Contains(c.named, r.KeyAtIntroducer)
			return r.NameAtIntroducer == c.name && wasThereFirst
		})
		s.require(!isExplained, "%s has lost %s, although a record explains the name", h.name, p.name)
	}
}

func (s scenario) checkPresentPhones(c userCommand, before, h *modelHost, hasSucceeded bool) {
	s.require(!hasSucceeded || c.chosen == nil || h.pairingOf(c.chosen.Key) != nil, "%s lacks the chosen phone", h.name)
	for _, p := range h.phones {
		s.require(h.pairingOf(p.device).key == p.key, "%s has %s twice", h.name, p.name)
		isChosen := c.chosen != nil && p.device == c.chosen.Key
		if earlier := before.pairingOf(p.device); earlier == nil {
			s.seen["gained"]++
			s.require(isChosen, "%s has gained %s, which was not chosen", h.name, p.name)
		} else if earlier.name != p.name {
			s.seen["renamed"]++
			s.require(isChosen && c.chosen.Name == c.name, "%s has renamed %s", h.name, earlier.name)
		}
		isIntroduced := slices.ContainsFunc(h.records, func(r ipc.Introduction) bool { return r.Key == p.key })
		if isIntroduced && slices.Contains(s.removed, p.device) {
			s.require(!hasSucceeded || !slices.Contains(c.named, p.device), "%s still has %s after a success", h.name, p.name)
			s.require(slices.Contains(s.outstanding(s.names[p.device]), h.name), "the removal of %s from %s is forgotten", p.name, h.name)
		}
	}
}
