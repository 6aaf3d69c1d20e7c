package daemon

import (
	"encoding/json"
	"slices"

	"blindpost/internal/atomicfile"
	"blindpost/internal/textfile"
	"blindpost/shared/client/skald"
)

// KnownHost is a computer that this one has introduced, as `pair` was told to reach it.
type KnownHost struct {
	Name string `json:"name"`
	// Flag is --ssh or --via.
	Flag  string `json:"flag"`
	Value string `json:"value"`
	// Folder is where a command of --via has run, because that may name files.
	Folder string `json:"folder,omitempty"`
	// ID is that of the state which the command has reached there.
	ID string `json:"id,omitempty"`
}

// hostsRecord has a file of its own, for the same reason as exportRecord.
type hostsRecord struct {
	ID    string      `json:"id"`
	Hosts []KnownHost `json:"hosts"`
}

func (p Place) hostsFile() string { return p.state + ".hosts" }

// KnownHosts returns the computers that this state has introduced. They serve only for advice, so a damaged record
// counts as none.
func (p Place) KnownHosts() []KnownHost {
	if p.secret != nil {
		return nil
	}
	var r hostsRecord
	doc, err := textfile.Read(p.hostsFile(), textfile.MaxSettings)
	if err != nil || json.Unmarshal(doc, &r) != nil {
		return nil
	}
	namespace, err := skald.NamespaceInFile(p.state)
	if err != nil || r.ID != namespace.Hex() {
		return nil
	}
	return r.Hosts
}

// RememberHosts adds to the known hosts. Each takes the place of an earlier one with its name.
func (p Place) RememberHosts(hosts []KnownHost) error {
	namespace, err := skald.NamespaceInFile(p.state)
	if err != nil {
		return err
	}
	kept := slices.DeleteFunc(p.KnownHosts(), func(old KnownHost) bool {
		return slices.ContainsFunc(hosts, func(h KnownHost) bool { return h.Name == old.Name })
	})
	doc, err := json.MarshalIndent(hostsRecord{ID: namespace.Hex(), Hosts: append(kept, hosts...)}, "", "  ")
	if err != nil {
		return err
	}
	return atomicfile.Write(p.hostsFile(), append(doc, '\n'), 0o600)
}
