package daemon

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"blindpost/internal/dirmode"
)

// RepairVolume is for volumes that give a group access to all files at each mount, as fsGroup does in Kubernetes. If
// the keys come from an exported secret, it removes that access from the outbox and from the files in own. A state file
// is refused instead, because the group may have read or changed its keys.
func (c Client) RepairVolume(own ...string) error {
	p, err := c.place()
	if err != nil {
		return nil //nolint:nilerr // every call reports it
	}
	if p.secret == nil {
		if err := p.checkModes(); err != nil {
			return fmt.Errorf("%w. If a volume gets such modes at each mount, keep no state on it: "+
				"use a secret from `blindpost export`", err)
		}
		return nil
	}
	if outbox := p.outboxPath(c.outboxDir); outbox != "" {
		dir, name := filepath.Split(outbox)
		entries, _ := os.ReadDir(dir) // without the directory there is no outbox
		for _, entry := range entries {
			if strings.HasPrefix(entry.Name(), name) {
				own = append(own, filepath.Join(dir, entry.Name()))
			}
		}
	}
	for _, file := range own {
		err = errors.Join(err, dirmode.ExcludeGroup(file))
	}
	return err
}
