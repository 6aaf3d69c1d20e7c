package statefile

import (
	"encoding/json"
	"fmt"
	"log/slog"

	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/internal/util/atomicfile"
	"blindpost/internal/util/textfile"
	"blindpost/shared/client/skald"
)

// `blindpost export` packs a state, which is a computer's keys and paired phones, into a secret for a CI job. This file
// records whether that has happened, because the secret goes out of date when the phones change.

// Exposure says whether a secret may exist that holds a state's keys.
type Exposure string

// The exposures.
const (
	NeverExported Exposure = ""
	Exported      Exposure = "exported"
	// MaybeExported is that of a state without a record, as releases up to v0.4.0 have made them.
	MaybeExported Exposure = "unknown"
)

// Words completes a sentence whose subject is the state.
func (e Exposure) Words() string {
	if e == Exported {
		return "has been exported"
	}
	return "may have been exported by an earlier release"
}

// exportRecord has a file of its own, because `export` does not hold the state and so must not write the settings.
type exportRecord struct {
	// ID keeps the record from applying to a later state at the same path.
	ID       string `json:"id"`
	Exported bool   `json:"exported"`
}

func (p Place) exportFile() string { return p.state + ".export" }

func (p Place) loadExportRecord() (r exportRecord, found bool) {
	doc, err := textfile.Read(p.exportFile(), textfile.MaxSettings)
	if err != nil || json.Unmarshal(doc, &r) != nil {
		return r, false
	}
	namespace, err := skald.NamespaceInFile(p.state)
	return r, err == nil && r.ID == namespace.Hex()
}

func (p Place) saveExportRecord(exported bool) error {
	namespace, err := skald.NamespaceInFile(p.state)
	if err != nil {
		return err
	}
	doc, err := json.Marshal(exportRecord{ID: namespace.Hex(), Exported: exported})
	if err != nil {
		return err
	}
	return atomicfile.Write(p.exportFile(), append(doc, '\n'), 0o600)
}

// RecordExport notes that the state has been exported.
func (p Place) RecordExport() error { return p.saveExportRecord(true) }

// RecordUnexported begins the record of a state that has never had a phone, and so cannot have been exported.
func (p Place) RecordUnexported() {
	state, err := p.ReadState()
	if _, found := p.loadExportRecord(); found || err != nil || len(state.Peers) > 0 {
		return
	}
	if err := p.saveExportRecord(false); err != nil {
		slog.Warn("the state will count as one that may have been exported", "error", err)
	}
}

// Exposure says whether the state has been exported. No release exports the default state, so that needs no record.
func (p Place) Exposure(environ []string) Exposure {
	if p.IsSecret() {
		return Exported
	}
	r, found := p.loadExportRecord()
	switch {
	case found && r.Exported:
		return Exported
	case found || p.IsDefault(environ):
		return NeverExported
	}
	return MaybeExported
}

// ExportAdvice returns what to tell a user who has changed the state's phones or passkeys, or "".
func (p Place) ExportAdvice(environ []string) string {
	exposure := p.Exposure(environ)
	if exposure == NeverExported {
		return ""
	}
	return fmt.Sprintf("This state %s, and a secret keeps the phones and passkeys that it had then: export again with `%s`, and give the job the new value.",
		exposure.Words(), terminal.Command("export", "--state", p.state))
}
