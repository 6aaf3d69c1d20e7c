package introduce

import (
	"fmt"
	"slices"

	"blindpost/cmd/blindpost/internal/computer/daemon"
	"blindpost/cmd/blindpost/internal/computer/daemon/statefile"
	"blindpost/shared/client/skald"
)

// The host list records which other computers, the hosts, may have which of this computer's phones. A removal is
// outstanding while a host may still have the removed phone. A namesake is a new phone that has since taken the removed
// one's name.

// Store is the part of a [statefile.Place] that holds the introducer's phones and its list of hosts.
type Store interface {
	StoredPhones() (paired []statefile.Phone, removed []skald.PublicKey, _ error)
	HostList() (statefile.HostList, error)
	UpdateHostList(change func(*statefile.HostList)) error
}

// OutstandingRemoval is a phone that this computer has removed, with the hosts that may still have it.
type OutstandingRemoval struct {
	Name  string
	Hosts []statefile.KnownHost
	// keys has the keys of all phones that were removed under the name.
	keys []skald.PublicKey
}

// OutstandingRemovals returns one entry for each name under which a removal is outstanding.
func OutstandingRemovals(store Store) ([]OutstandingRemoval, error) {
	list, err := store.HostList()
	if err != nil || len(list.Removed) == 0 {
		return nil, err
	}
	paired, _, err := store.StoredPhones()
	if err != nil {
		return nil, err
	}
	return outstandingIn(list, paired), nil
}

func outstandingIn(list statefile.HostList, paired []statefile.Phone) (outstanding []OutstandingRemoval) {
	var names []string
	keys := map[string][]skald.PublicKey{}
	for _, p := range list.Removed {
		if hasKey(paired, p.Key) {
			continue
		}
		if keys[p.Name] == nil {
			names = append(names, p.Name)
		}
		keys[p.Name] = append(keys[p.Name], p.Key)
	}
	for _, name := range names {
		if hosts := hostsWith(list, keys[name]); len(hosts) > 0 {
			outstanding = append(outstanding, OutstandingRemoval{Name: name, Hosts: hosts, keys: keys[name]})
		}
	}
	return outstanding
}

// RecordRemoval records that this computer is about to remove the phone for which isMeant is true. The record has no
// effect while that phone is paired, so it is written first, and an interruption cannot lose it. A computer that has
// introduced no other records nothing.
func RecordRemoval(store Store, isMeant func(statefile.Phone) bool) error {
	list, err := store.HostList()
	if err != nil || len(list.Hosts) == 0 {
		return err
	}
	paired, _, err := store.StoredPhones()
	i := slices.IndexFunc(paired, isMeant)
	if err != nil || i < 0 {
		return err
	}
	return store.UpdateHostList(func(list *statefile.HostList) { addRemoved(list, paired[i].Key, paired[i].Name) })
}

// HostsForNewPhone returns the hosts with which a new phone should be paired: those that may have the phone that it
// replaces, or all if it replaces none. Of several ways to one state it returns only the last, because [Pair] refuses
// two hosts with one identity.
func HostsForNewPhone(store Store, replaced *statefile.Phone) (hosts []statefile.KnownHost, _ error) {
	list, err := store.HostList()
	candidates := list.Hosts
	if replaced != nil {
		candidates = hostsWith(list, []skald.PublicKey{replaced.Key})
	}
	for _, h := range candidates {
		hosts = slices.DeleteFunc(hosts, func(earlier statefile.KnownHost) bool { return isSameState(earlier, h) })
		hosts = append(hosts, h)
	}
	return hosts, err
}

// hostsWith returns the hosts that may have any of these phones.
func hostsWith(list statefile.HostList, keys []skald.PublicKey) (hosts []statefile.KnownHost) {
	for _, h := range list.Hosts {
		mayHave := func(key skald.PublicKey) bool { return h.Phones == nil || slices.Contains(h.Phones, key) }
		if slices.ContainsFunc(keys, mayHave) {
			hosts = append(hosts, h)
		}
	}
	return hosts
}

func isSameState(a, b statefile.KnownHost) bool   { return a.ID != "" && a.ID == b.ID }
func isSameCommand(a, b statefile.KnownHost) bool { return a.Flag == b.Flag && a.Value == b.Value }

// isSameWay reports whether two entries describe one way of reaching a host. In another folder the same command is
// another way, unless it has led to the same state.
func isSameWay(a, b statefile.KnownHost) bool {
	return isSameCommand(a, b) && (a.Folder == b.Folder || isSameState(a, b))
}

func addRemoved(list *statefile.HostList, key skald.PublicKey, name string) {
	list.Removed = slices.DeleteFunc(list.Removed, func(p statefile.RemovedPhone) bool { return p.Key == key })
	list.Removed = append(list.Removed, statefile.RemovedPhone{Key: key, Name: name})
}

// addRemovedFromHost adds a phone whose removal was not recorded when it happened, as with v0.5.0. If the user has
// removed another phone of that name, it gets a different name, so that a repetition of that command leaves it alone.
func addRemovedFromHost(list *statefile.HostList, phone daemon.HostPhone) {
	name := phone.NameAtIntroducer
	for _, p := range list.Removed {
		if p.Key == phone.KeyAtIntroducer {
			return
		}
		if p.Name == phone.NameAtIntroducer && !p.IsFromHost {
			name = fmt.Sprintf("%s-%.8s", p.Name, phone.KeyAtIntroducer.Hex())
		}
	}
	list.Removed = slices.Insert(list.Removed, 0, statefile.RemovedPhone{Key: phone.KeyAtIntroducer, Name: name, IsFromHost: true})
}

// markFinished records that no repetition of the removal of some phones is expected.
func markFinished(list *statefile.HostList, isFinished func(skald.PublicKey) bool) {
	list.Unfinished = slices.DeleteFunc(list.Unfinished, isFinished)
	list.Unanswered = slices.DeleteFunc(list.Unanswered, func(r statefile.UnansweredRemoval) bool { return isFinished(r.Key) })
}

func addNamesake(list *statefile.HostList, named namedPhone) {
	if named.namesake != nil && !slices.Contains(list.Namesakes, named.namesake.Key) {
		list.Namesakes = append(list.Namesakes, named.namesake.Key)
	}
}

func unmarkNamesake(list *statefile.HostList, key skald.PublicKey) {
	list.Namesakes = slices.DeleteFunc(list.Namesakes, func(other skald.PublicKey) bool { return other == key })
}

// entryFor returns the list's entry for a host, without any phones.
func (in *introducer) entryFor(h *host) statefile.KnownHost {
	entry := statefile.KnownHost{Name: h.title(), Flag: "--ssh", Value: h.argument, ID: h.id, Phones: []skald.PublicKey{}}
	if !h.isSSH {
		entry.Flag = "--via"
		entry.Folder = in.folder
	}
	return entry
}

// remember stores which phones a host has by its latest description, together with those that it is about to get.
// A host that has never had a phone of this computer is not kept.
func (in *introducer) remember(h *host, expected ...skald.PublicKey) {
	entry := in.entryFor(h)
	entry.Phones = append(entry.Phones, expected...)
	for _, p := range h.Phones {
		if isRecorded(p) && !slices.Contains(expected, p.KeyAtIntroducer) {
			entry.Phones = append(entry.Phones, p.KeyAtIntroducer)
		}
	}
	isKept := h.id != in.id && len(entry.Phones)+len(h.FormerPhones) > 0
	in.updateListOrWarn(func(list *statefile.HostList) {
		setEntry(list, entry, isKept)
		for _, p := range h.Phones {
			if slices.Contains(in.removedKeys, p.KeyAtIntroducer) {
				addRemovedFromHost(list, p)
			}
		}
	})
}

func (in *introducer) updateListOrWarn(change func(*statefile.HostList)) {
	if err := in.store.UpdateHostList(change); err != nil {
		in.listWarning.Do(func() { in.note("warning: failed to record which phones the hosts have: %v", err) })
	}
}

// setEntry adds, replaces or deletes the entry for one way of reaching a host. Other ways to that state get its phones.
func setEntry(list *statefile.HostList, entry statefile.KnownHost, isKept bool) {
	for i, known := range list.Hosts {
		if isSameState(known, entry) {
			list.Hosts[i].Phones = entry.Phones
		}
	}
	isOutdated := func(known statefile.KnownHost) bool { return isSameWay(known, entry) }
	position := slices.IndexFunc(list.Hosts, isOutdated)
	if position < 0 {
		position = len(list.Hosts)
	}
	list.Hosts = slices.DeleteFunc(list.Hosts, isOutdated)
	if isKept {
		list.Hosts = slices.Insert(list.Hosts, position, entry)
	}
}

// warnOfOtherState warns when a command with a relative --state is repeated in another folder. It makes a new state
// there, and the job that uses the first state would go on ringing the old phone.
func (in *introducer) warnOfOtherState(h *host) {
	entry := in.entryFor(h)
	for _, known := range in.list.Hosts {
		if isSameCommand(known, entry) && !isSameWay(known, entry) {
			in.note("warning: %s is a different state from the one that this command paired in the folder %s: "+
				"run it there to change the phones of that one.", entry.Name, known.Folder)
		}
	}
}
