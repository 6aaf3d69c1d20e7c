package statefile

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/cli/dial"
	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/internal/util/atomicfile"
	"blindpost/internal/util/textfile"
	"blindpost/shared/settings"
)

// A trial, as from `make run`, is paired in a state of its own. A list beside the default state has the paths of these
// states, so that a command without --state can name one in its error. No call is ever redirected to a trial.

// Trial is a state that has a phone, at a relay that only this computer can reach.
type Trial struct {
	Settings
	// State is the path of the state file.
	State string
}

// isLocal reports whether all of the stored addresses are on loopback, which includes having none.
func (s Settings) isLocal() bool {
	for _, address := range []string{s.Relay, s.PublicURL, s.AppURL} {
		if address == "" {
			continue
		}
		if u, err := dial.RelayURL(address); err != nil || !dial.IsLoopback(u.Hostname()) {
			return false
		}
	}
	return true
}

func readTrial(state string) (_ Trial, ok bool) {
	p, err := Find(state)
	if err != nil {
		return Trial{}, false
	}
	stored, err := p.Settings()
	if err != nil || stored.Relay == "" || !stored.isLocal() {
		return Trial{}, false
	}
	// If the port for plain HTTP is taken, a trial uses TLS. Only the name that `serve` gives its state then identifies it.
	hasTrialName, _ := filepath.Match("trial*.json", filepath.Base(state)) // the pattern is valid
	isTrial := dial.IsTrial(stored.Relay) || hasTrialName
	return Trial{Settings: stored, State: p.state}, isTrial && p.HasPhones()
}

func (p Place) trialsFile() string { return p.state + ".trials" }

// listedTrials returns the paths of the trials' states, newest first. A missing or damaged list counts as empty.
func (p Place) listedTrials() (states []string) {
	doc, err := textfile.Read(p.trialsFile(), textfile.MaxState)
	if err != nil || json.Unmarshal(doc, &states) != nil {
		return nil
	}
	return states
}

// needsSetup reports whether this is the default state, and has neither a phone nor a real relay.
func (p Place) needsSetup(e cli.Env) bool {
	if p.state == "" || p.secret != nil || !p.IsDefault(e.Environ) {
		return false
	}
	stored, err := p.Settings()
	return err == nil && stored.isLocal() && !p.HasPhones()
}

// RecordIfTrial lists a newly paired trial for [Place.FindTrial], and drops those that are gone. It ignores errors,
// because the list only improves advice, and a trial must also work with a read-only home.
func (p Place) RecordIfTrial(e cli.Env) {
	trial, ok := readTrial(p.state)
	if !ok {
		return
	}
	standard, err := Find(e.StateFile("ask"))
	if err != nil || !standard.needsSetup(e) {
		return
	}
	states := []string{trial.State}
	for _, state := range standard.listedTrials() {
		if _, ok := readTrial(state); ok && !slices.Contains(states, state) {
			states = append(states, state)
		}
	}
	doc, err := json.Marshal(states)
	if err != nil {
		return
	}
	_ = os.MkdirAll(filepath.Dir(standard.state), 0o700)
	_ = atomicfile.Write(standard.trialsFile(), doc, 0o600)
}

// FindTrial returns the trial that was paired last, if this is the default state and has neither a phone nor a real relay.
func (p Place) FindTrial(e cli.Env) (_ Trial, ok bool) {
	if !p.needsSetup(e) {
		return Trial{}, false
	}
	unlisted := filepath.Join(settings.DataDir.Default, "trial.json") // v0.8.0 kept no list
	for _, state := range append(p.listedTrials(), unlisted) {
		if trial, ok := readTrial(state); ok {
			return trial, true
		}
	}
	return Trial{}, false
}

// Advice says how to use the trial, and how to go on to a real relay.
func (t Trial) Advice() string {
	return "Commands reach the trial only with its --state, as in:" +
		terminal.OnOwnLine(terminal.Command("ask", "--state", t.State, "Does this reach you?")) +
		"\nTo set up a real relay and pair your phone:" + terminal.OnOwnLine(terminal.Command("setup"))
}
