package daemon

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"blindpost/internal/util/dirmode"
)

// RepairVolume undoes the group access that a container's volume may give to all its files at each mount, as fsGroup
// does in Kubernetes. If this computer's keys come from a secret made by `blindpost export`, it removes the group's
// access to the given files and to the outbox, which stores queued notifications. If the keys are in a state file, it
// changes nothing, and fails if others may have read or changed them.
func (c Client) RepairVolume(files ...string) error {
	p, err := c.place()
	if err != nil {
		return nil //nolint:nilerr // the next call to the background process returns the same error
	}
	if !p.IsSecret() {
		if err := p.CheckModes(); err != nil {
			return fmt.Errorf("%w. If a volume gets such modes at each mount, keep no state on it: "+
				"use a secret from `blindpost export`", err)
		}
		return nil
	}
	// The outbox's journal and backups have names that begin with the outbox's name.
	if outbox := p.OutboxPath(c.outboxDir); outbox != "" {
		dir, name := filepath.Split(outbox)
		entries, _ := os.ReadDir(dir) // without the directory there is no outbox
		for _, entry := range entries {
			if strings.HasPrefix(entry.Name(), name) {
				files = append(files, filepath.Join(dir, entry.Name()))
			}
		}
	}
	for _, file := range files {
		err = errors.Join(err, dirmode.ExcludeGroup(file))
	}
	return err
}
