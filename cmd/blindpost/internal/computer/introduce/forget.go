package introduce

import (
	"fmt"
	"slices"
	"strconv"

	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/cmd/blindpost/internal/computer/daemon/statefile"
	"blindpost/shared/client/skald"
)

// This file implements `phones remove --forget-host`. This computer keeps a list of the hosts, which are the computers
// that it has paired its phones with. Forgetting one that no longer exists ends the warnings about phones that it may
// still have.

// ForgetHost deletes a host from the list without contacting it. host is its name, or the value of its --ssh or --via.
// The result has the names of the removed phones that the host may still have.
func ForgetHost(store Store, host string) (abandoned []string, _ error) {
	list, err := store.HostList()
	if err != nil {
		return nil, err
	}
	value, err := findHost(list, host)
	if err != nil {
		return nil, err
	}
	paired, _, err := store.StoredPhones()
	if err != nil {
		return nil, err
	}
	isForgotten := func(h statefile.KnownHost) bool { return h.Value == value }
	err = store.UpdateHostList(func(list *statefile.HostList) {
		removals := outstandingIn(*list, paired)
		list.Hosts = slices.DeleteFunc(list.Hosts, isForgotten)
		for _, r := range removals {
			if slices.ContainsFunc(r.Hosts, isForgotten) {
				abandoned = append(abandoned, r.Name)
			}
			if len(hostsWith(*list, r.keys)) == 0 {
				releaseName(list, r, paired)
			}
		}
	})
	return abandoned, err
}

// findHost returns the value of --ssh or --via that the user means.
func findHost(list statefile.HostList, host string) (string, error) {
	var all, matches []string
	for _, h := range list.Hosts {
		if h.Value == host {
			return host, nil
		}
		all = append(all, h.Value)
		if h.Name == host && !slices.Contains(matches, h.Value) {
			matches = append(matches, h.Value)
		}
	}
	switch {
	case len(all) == 0:
		return "", fmt.Errorf("unknown host %q: this computer remembers no hosts", host)
	case len(matches) == 0:
		return "", fmt.Errorf("unknown host %q; choose %s", host, quotedChoices(all))
	case len(matches) > 1:
		return "", fmt.Errorf("several hosts are called %q; choose %s", host, quotedChoices(matches))
	}
	return matches[0], nil
}

func quotedChoices(values []string) string {
	var quoted []string
	for _, value := range values {
		quoted = append(quoted, strconv.Quote(value))
	}
	return terminal.Enumerate(quoted, "or")
}

// releaseName marks an abandoned removal as finished. If another phone has since taken the removed phone's name, later
// commands then apply that name to the new phone.
func releaseName(list *statefile.HostList, r OutstandingRemoval, paired []statefile.Phone) {
	markFinished(list, func(key skald.PublicKey) bool { return slices.Contains(r.keys, key) })
	for _, p := range paired {
		if p.Name == r.Name {
			unmarkNamesake(list, p.Key)
		}
	}
}
