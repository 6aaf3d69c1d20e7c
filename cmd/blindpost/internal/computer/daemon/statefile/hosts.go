package statefile

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"blindpost/internal/util/atomicfile"
	"blindpost/internal/util/textfile"
	"blindpost/shared/base/backoff"
	"blindpost/shared/client/skald"
)

// HostList records the hosts, which are the computers with which this one, the introducer, has paired its phones
// through `blindpost pair --ssh` or --via. Package introduce has the rules for its contents. It has its own file,
// because commands write it, and only the background process may write the settings.
type HostList struct {
	// Namespace identifies the introducer, so that the list does not apply to a later state at the same path.
	Namespace string      `json:"id"`
	Hosts     []KnownHost `json:"hosts"`
	// Removed lists the phones that this computer has removed, oldest first.
	Removed     []RemovedPhone `json:"removed,omitempty"`
	NameMatches []NameMatch    `json:"name_matches,omitempty"`
	// Unfinished has the keys of the phones for which the latest `phones remove` with hosts has not succeeded. The user
	// is likely to repeat that command, even if no host has the phone any more.
	Unfinished []skald.PublicKey `json:"unfinished,omitempty"`
	// Unanswered replaces Unfinished for a removal that has failed only at hosts which are not in the list. Those may be
	// typing errors, so only a command that names one of them again counts as a repetition.
	Unanswered []UnansweredRemoval `json:"unanswered,omitempty"`
	// Namesakes are paired phones that have taken the name of a removed phone, and that a command has therefore left
	// alone. A repetition of that command must leave them alone too.
	Namesakes []skald.PublicKey `json:"namesakes,omitempty"`
}

// UnansweredRemoval is an attempt to remove a phone from a host that has never answered.
type UnansweredRemoval struct {
	Key skald.PublicKey `json:"key"`
	// TargetHash is the SHA-256 of the value of --ssh or --via, which only has to be recognised.
	TargetHash string `json:"target_hash"`
}

// KnownHost is one way of reaching a host.
type KnownHost struct {
	Name string `json:"name"`
	// Flag is --ssh or --via, and Value is its argument.
	Flag  string `json:"flag"`
	Value string `json:"value"`
	// Folder is where the command of --via ran. It matters because the command may have relative paths.
	Folder string `json:"folder,omitempty"`
	// ID identifies the host's state. v0.5.0 stored it only for --via.
	ID string `json:"id,omitempty"`
	// Phones has this computer's keys of the phones that the host may have. It is nil in an entry of v0.5.0, and the
	// host may then have any phone.
	Phones []skald.PublicKey `json:"phones,omitzero"`
}

// RemovedPhone is the key and the name that a removed phone had on this computer.
type RemovedPhone struct {
	Key  skald.PublicKey `json:"key"`
	Name string          `json:"name"`
	// IsFromHost says that the removal was not recorded when it happened, and that the name is from a host's record.
	IsFromHost bool `json:"from_host,omitempty"`
}

// NameMatch records that --replace has matched a host's phone by its name alone. From then on the name can match no
// other phone of that host in this way.
type NameMatch struct {
	HostID    string          `json:"host"`
	Name      string          `json:"name"`
	KeyAtHost skald.PublicKey `json:"key"`
}

// HostsFile returns the path of the file with the [HostList].
func (p Place) HostsFile() string { return p.state + ".hosts" }

// HostList returns the stored list, which is empty if this state has introduced no computer.
func (p Place) HostList() (HostList, error) {
	if p.secret != nil {
		return HostList{}, nil
	}
	doc, err := textfile.Read(p.HostsFile(), textfile.MaxSettings)
	if errors.Is(err, fs.ErrNotExist) {
		return HostList{}, nil
	}
	if err != nil {
		return HostList{}, fmt.Errorf("failed to read the list of introduced hosts: %w", err)
	}
	var list HostList
	if err := json.Unmarshal(doc, &list); err != nil {
		return HostList{}, fmt.Errorf("%s is damaged (%w): repair it, or delete it to forget all hosts and outstanding removals", p.HostsFile(), err)
	}
	namespace, err := skald.NamespaceInFile(p.state)
	if errors.Is(err, skald.ErrNoState) {
		return HostList{}, nil
	}
	if err != nil || list.Namespace != namespace.Hex() {
		return HostList{}, err
	}
	return list, nil
}

// UpdateHostList reads, changes and writes the list under a lock, because several commands may run at once.
func (p Place) UpdateHostList(change func(*HostList)) error {
	namespace, err := skald.NamespaceInFile(p.state)
	if err != nil {
		return err
	}
	if err := p.Prepare(); err != nil {
		return err
	}
	lock, err := os.OpenFile(filepath.Join(p.RunDir(), "hosts.lock"), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return err
	}
	defer lock.Close()
	if err := awaitFileLock(lock); err != nil {
		return err
	}
	list, err := p.HostList()
	if err != nil {
		return err
	}
	list.Namespace = namespace.Hex()
	change(&list)
	doc, err := json.MarshalIndent(list, "", "  ")
	if err != nil {
		return err
	}
	return atomicfile.Write(p.HostsFile(), append(doc, '\n'), 0o600)
}

// awaitFileLock takes no context, because an interrupted command must still record what it has done.
func awaitFileLock(f *os.File) error {
	ctx, cancel := context.WithTimeout(context.Background(), lockWait)
	defer cancel()
	for {
		locked, err := TryLock(f)
		if locked || err != nil {
			return err
		}
		if backoff.Sleep(ctx, 2*time.Millisecond) != nil {
			return fmt.Errorf("another command holds the lock %s", f.Name())
		}
	}
}
