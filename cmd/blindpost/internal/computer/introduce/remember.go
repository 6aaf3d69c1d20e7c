package introduce

import (
	"os"

	"blindpost/cmd/blindpost/internal/computer/daemon"
)

// remember records the hosts that have a phone of this computer, so that a later change of its phones can name them.
func (in *introducer) remember() error {
	folder, _ := os.Getwd() // without it the advice names no folder
	var hosts []daemon.KnownHost
	for _, h := range in.hosts {
		switch {
		case h.hasFailed && !h.hasChanged:
		case h.isSSH:
			hosts = append(hosts, daemon.KnownHost{Name: h.title(), Flag: "--ssh", Value: h.label})
		default:
			hosts = append(hosts, daemon.KnownHost{Name: h.title(), Flag: "--via", Value: h.label, Folder: folder, ID: h.id})
		}
	}
	if len(hosts) == 0 {
		return nil
	}
	place, err := in.Client.Place()
	if err != nil {
		return err
	}
	in.warnOfOtherStates(place.KnownHosts(), hosts)
	return place.RememberHosts(hosts)
}

// warnOfOtherStates is for a command with a relative --state that is repeated in another folder. It makes a new state
// there, and the job of the first one would go on ringing the old phone.
func (in *introducer) warnOfOtherStates(known, hosts []daemon.KnownHost) {
	for _, h := range hosts {
		for _, old := range known {
			isSameCommand := old.Flag == h.Flag && old.Value == h.Value
			if isSameCommand && old.Folder != h.Folder && old.ID != h.ID {
				in.Note("warning: %s is another state than the one that this command paired in the folder %s: "+
					"run it there to change the phones of that one.", h.Name, old.Folder)
			}
		}
	}
}
