package ask

import (
	"maps"
	"os"
	"slices"

	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/cmd/blindpost/internal/computer/daemon"
)

// adviseHosts says how a new phone gets to the computers that this one has introduced. Until then they ring the old one.
func (c *pairCommand) adviseHosts(place daemon.Place, phone, replaced string) {
	here, _ := os.Getwd() // without it the advice names every folder
	byFolder := map[string][]daemon.KnownHost{}
	for _, h := range place.KnownHosts() {
		if h.Folder == here {
			h.Folder = ""
		}
		byFolder[h.Folder] = append(byFolder[h.Folder], h)
	}
	for _, folder := range slices.Sorted(maps.Keys(byFolder)) {
		var args []string
		for _, h := range byFolder[folder] {
			args = append(args, h.Flag, h.Value)
		}
		task := "pair " + phone
		if replaced != "" {
			task = "replace " + replaced
			args = append(args, "--replace", replaced)
		}
		where := ""
		if folder != "" {
			where = ", in the folder " + folder
		}
		c.screen.Warn("This computer has introduced %s. To %s there too: `%s`%s", hostNames(byFolder[folder]), task, c.commandLine("pair", args...), where)
	}
}

// adviseHosts says that a removed phone can still answer the computers that this one has introduced.
func (c *phonesCommand) adviseHosts(removed string) {
	place, err := c.Client().Place()
	if err != nil {
		return
	}
	if hosts := place.KnownHosts(); len(hosts) > 0 {
		c.Note("this computer has introduced %s. If %s is paired there, remove it there too.", hostNames(hosts), removed)
	}
}

func hostNames(hosts []daemon.KnownHost) string {
	var names []string
	for _, h := range hosts {
		names = append(names, h.Name)
	}
	return terminal.Enumerate(names, "and")
}
