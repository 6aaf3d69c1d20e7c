package statefile

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"blindpost/internal/app/inbox"
	"blindpost/internal/util/atomicfile"
	"blindpost/internal/util/textfile"
)

// WaitingCheckIn is a check-in that the relay has not taken yet. Its JSON is stored, so its members keep their names.
type WaitingCheckIn struct {
	CheckIn inbox.CheckIn `json:"check_in"`
	// OnlyIfMissing leaves an existing alarm as it is.
	OnlyIfMissing bool `json:"only_if_missing,omitempty"`
	// Phones is empty for all.
	Phones []inbox.Key `json:"phones,omitempty"`
}

// checkInsFile returns the path of the file with the waiting check-ins, which is empty if there are none.
func (p Place) checkInsFile() string { return filepath.Join(p.RunDir(), "check-ins") }

// HasCheckIns reports whether any check-in waits. It needs no lock.
func (p Place) HasCheckIns() bool {
	info, err := os.Stat(p.checkInsFile())
	return err == nil && info.Size() > 0
}

// LoadCheckIns returns the check-ins that the last background process has left.
func (p Place) LoadCheckIns() (waiting []WaitingCheckIn, _ error) {
	doc, err := textfile.Read(p.checkInsFile(), textfile.MaxState)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if len(doc) == 0 {
		return nil, nil
	}
	if err := json.Unmarshal(doc, &waiting); err != nil {
		return nil, err
	}
	return waiting, nil
}

// SaveCheckIns replaces the waiting check-ins. The caller must hold the state.
func (p Place) SaveCheckIns(waiting []WaitingCheckIn) error {
	if len(waiting) == 0 {
		return os.WriteFile(p.checkInsFile(), nil, 0o600) // this works on a full disk too
	}
	doc, err := json.Marshal(waiting)
	if err != nil {
		return err
	}
	return atomicfile.Write(p.checkInsFile(), doc, 0o600)
}
