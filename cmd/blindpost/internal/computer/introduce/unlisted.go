package introduce

import (
	"crypto/sha256"
	"fmt"
	"slices"

	"blindpost/cmd/blindpost/internal/computer/daemon/statefile"
)

// This file handles `phones remove` with an --ssh or --via host that is not in this computer's list of known hosts.
// Such a host is added to the list only when it answers, because the removal from a mistyped one could never be
// finished. While a removal is unfinished, its name keeps meaning the removed phone, and not a namesake, which is a
// newer phone with the same name.

func (t Target) hash() string { return fmt.Sprintf("%x", sha256.Sum256([]byte(t.argument))) }

func (in *introducer) isListed(list *statefile.HostList, h *host) bool {
	entry := in.entryFor(h)
	return slices.ContainsFunc(list.Hosts, func(known statefile.KnownHost) bool { return isSameCommand(known, entry) })
}

// addAnsweringHost lists a new host as one that may have the named phone, until more is known about it.
func (in *introducer) addAnsweringHost(h *host, named namedPhone) {
	if !h.isUnlisted {
		return
	}
	h.isUnlisted = false
	if len(named.keys) == 0 {
		return
	}
	entry := in.entryFor(h)
	entry.Phones = named.keys
	in.updateListOrWarn(func(list *statefile.HostList) {
		if !in.isListed(list, h) {
			list.Hosts = append(list.Hosts, entry)
		}
	})
}

// recordUnanswered reports the unlisted hosts that have not answered. If nothing else has failed, the removal stops
// being unfinished, so that the name is free for the next phone.
func (in *introducer) recordUnanswered(named namedPhone, isConfirmedHere bool) {
	unanswered := slices.DeleteFunc(in.failedHosts(), func(h *host) bool { return !h.isUnlisted })
	for _, h := range unanswered {
		in.note("%s is not remembered, because it has never answered. Check its spelling, or try again when it is reachable.", h.title())
	}
	if len(unanswered) == 0 || len(unanswered) < len(in.failedHosts()) || !isConfirmedHere {
		return
	}
	in.updateListOrWarn(func(list *statefile.HostList) {
		markFinished(list, named.includes)
		if named.isNamesakeProvisional {
			unmarkNamesake(list, named.namesake.Key)
		}
		for _, h := range unanswered {
			for _, key := range named.keys {
				list.Unanswered = append(list.Unanswered, statefile.UnansweredRemoval{Key: key, TargetHash: h.hash()})
			}
		}
	})
}

// resumeUnanswered makes a removal unfinished again if this command repeats it for a host that did not answer.
func (in *introducer) resumeUnanswered(list *statefile.HostList, name string) {
	for _, earlier := range list.Unanswered {
		hasName := slices.Contains(list.Removed, statefile.RemovedPhone{Key: earlier.Key, Name: name})
		hasTarget := slices.ContainsFunc(in.Targets, func(t Target) bool { return t.hash() == earlier.TargetHash })
		if hasName && hasTarget {
			list.Unfinished = append(list.Unfinished, earlier.Key)
		}
	}
}
