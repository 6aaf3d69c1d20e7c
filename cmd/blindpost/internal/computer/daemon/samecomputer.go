package daemon

import (
	"context"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"time"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
	"blindpost/cmd/blindpost/internal/operator/localrelay"
	"blindpost/internal/app/inbox"
)

// SameComputer says that the relay which keeps the alarms runs on this computer.
const SameComputer inbox.Problem = "relay_on_this_computer"

// lookUpTime bounds the search for the relay's addresses, on which only a warning depends.
const lookUpTime = 2 * time.Second

// SameComputerWarning says what the relay cannot report, if it runs on this computer.
func (c Client) SameComputerWarning(ctx context.Context) (_ ipc.Warning, isHere bool) {
	p, err := c.place()
	if err != nil {
		return ipc.Warning{}, false
	}
	settings, _ := p.Settings() // every call says what is wrong with them
	ctx, cancel := context.WithTimeout(ctx, lookUpTime)
	defer cancel()
	if _, isOwn := localrelay.Find(ctx, cli.Env{Environ: c.environ}, settings.Relay); !isOwn && !hasOwnAddress(ctx, settings.Relay) {
		return ipc.Warning{}, false
	}
	return ipc.Warning{Problem: SameComputer, Text: "the relay runs on this computer, so it cannot report that this computer is dead, " +
		"and an alarm's time stands still while it sleeps: for those, use a relay elsewhere"}, true
}

// hasOwnAddress reports whether the host of a URL has an address of this computer.
func hasOwnAddress(ctx context.Context, relay string) bool {
	u, err := url.Parse(relay)
	if err != nil {
		return false
	}
	addresses, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", u.Hostname()) // behind a proxy there may be none
	own, _ := net.InterfaceAddrs()                                           // loopback is known without them
	return slices.ContainsFunc(addresses, func(a netip.Addr) bool {
		return a.IsLoopback() || slices.ContainsFunc(own, func(o net.Addr) bool {
			network, ok := o.(*net.IPNet)
			return ok && network.IP.Equal(a.AsSlice())
		})
	})
}
