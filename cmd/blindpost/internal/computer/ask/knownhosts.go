package ask

import (
	"fmt"
	"maps"
	"os"
	"slices"

	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/cmd/blindpost/internal/computer/askcmd"
	"blindpost/cmd/blindpost/internal/computer/daemon"
	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
	"blindpost/cmd/blindpost/internal/computer/daemon/statefile"
	"blindpost/cmd/blindpost/internal/computer/introduce"
	"blindpost/internal/app/inbox"
)

// Hosts are the other computers to which this one has introduced its phones, with `pair --ssh` or --via. When a phone
// is added or removed here, this file tells the user which command does the same there.

// problemRemovalOutstanding says that an introduced computer may still have a phone that this one has removed.
const problemRemovalOutstanding inbox.Problem = "removal_outstanding"

// hostGroup has the hosts that one advised command can reach. The command of --via must run in its original folder.
type hostGroup struct {
	names, flags []string
	// where names the folder in the advice, and is empty for the working directory.
	where string
}

func groupByFolder(hosts []statefile.KnownHost) (groups []hostGroup) {
	here, _ := os.Getwd() // without it the advice names every folder
	byFolder := map[string]hostGroup{}
	for _, h := range hosts {
		where := ""
		if h.Folder != "" && h.Folder != here {
			where = ", in the folder " + h.Folder
		}
		g := byFolder[where]
		g.where = where
		g.names = append(g.names, h.Name)
		g.flags = append(g.flags, h.Flag, h.Value)
		byFolder[where] = g
	}
	for _, where := range slices.Sorted(maps.Keys(byFolder)) {
		groups = append(groups, byFolder[where])
	}
	return groups
}

// adviseHosts says how a new phone gets to the computers that this one has introduced. Until then they ring the old one.
func (c *pairCommand) adviseHosts(place statefile.Place, phone string, replaced *statefile.Phone) {
	hosts, err := introduce.HostsForNewPhone(place, replaced)
	if err != nil {
		c.Note("warning: %v", err)
	}
	task := "pair " + phone
	phoneFlags := []string{"--phone", phone}
	if replaced != nil {
		task = "replace " + replaced.Name
		phoneFlags = append(phoneFlags, "--replace", replaced.Name)
	}
	for _, g := range groupByFolder(hosts) {
		line := c.commandLine("pair", slices.Concat(g.flags, phoneFlags)...)
		c.screen.Warn("This computer has introduced %s. To %s there too%s:%s", terminal.Enumerate(g.names, "and"), task, g.where, terminal.OnOwnLine(line))
	}
}

// recordRemoval records that a phone is about to be removed here, so that it can be removed from the hosts by its key.
func recordRemoval(c *askcmd.Command, client daemon.Client, name string) {
	place, err := client.Place()
	if err != nil {
		return // the removal reports it
	}
	if err := introduce.RecordRemoval(place, func(p statefile.Phone) bool { return p.Name == name }); err != nil {
		c.Note("warning: failed to record the removal for the computers that this one has introduced: %v", err)
	}
}

// outstandingRemovals returns a warning for each command that would finish the removal of a phone.
func outstandingRemovals(c *askcmd.Command, place statefile.Place) (warnings []ipc.Warning) {
	removals, err := introduce.OutstandingRemovals(place)
	if err != nil {
		return []ipc.Warning{{Problem: problemRemovalOutstanding, Text: "it is not known whether a removal is outstanding: " + err.Error()}}
	}
	for _, r := range removals {
		for _, g := range groupByFolder(r.Hosts) {
			args := introduce.RemovalArguments(r.Name, g.flags...)
			forget := commandLine(c, "phones", "remove", "--forget-host", "HOST")
			text := fmt.Sprintf("%s may still have the removed phone %s. To remove it there%s:%s\nTo forget a host that is gone:%s",
				terminal.Enumerate(g.names, "and"), r.Name, g.where, terminal.OnOwnLine(commandLine(c, "phones", args...)), terminal.OnOwnLine(forget))
			warnings = append(warnings, ipc.Warning{Problem: problemRemovalOutstanding, Phone: r.Name, Text: text})
		}
	}
	return warnings
}

// adviseHosts names the introduced computers that a removed phone can still answer.
func (c *phonesCommand) adviseHosts(removed string) {
	place, err := statefile.Find(c.State)
	if err != nil {
		return
	}
	for _, w := range outstandingRemovals(c.Command, place) {
		if w.Phone == removed {
			c.Note("%s", w.Text)
		}
	}
}
