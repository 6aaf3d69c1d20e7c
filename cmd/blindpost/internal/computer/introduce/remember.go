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
			hosts = append(hosts, daemon.KnownHost{Name: h.title(), Flag: "--via", Value: h.label, Folder: folder})
		}
	}
	if len(hosts) == 0 {
		return nil
	}
	place, err := in.Client.Place()
	if err != nil {
		return err
	}
	return place.RememberHosts(hosts)
}
