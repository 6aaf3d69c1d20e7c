package admin

import (
	"context"
	"errors"
)

// Reloaded says what a reload has done.
type Reloaded struct {
	// Changed are the settings whose new values are in force.
	Changed []Change `json:"changed"`
	// Reread are the settings whose files have a new content, which is in force.
	Reread []string `json:"reread"`
	// NeedRestart are the settings that differ, and keep their old values until a restart.
	NeedRestart []string `json:"need_restart"`
	// Failed says what was not applied, and why, in a sentence each.
	Failed []string `json:"failed"`
	// Warnings says what was applied, but perhaps not as it was meant. [Admin.ReloadSettings]
	// adds the warnings that are logged to a [Warnings] with the context of the reload.
	Warnings []string `json:"warnings"`
}

// Change is a setting with its old and its new value, as text. Either is "" if it is empty.
type Change struct {
	Setting string `json:"setting"`
	From    string `json:"from"`
	To      string `json:"to"`
}

// ErrNoReload says that a relay has no Options.Reload.
var ErrNoReload = errors.New("this relay cannot read its settings again: restart it")

// ReloadSettings does what SIGHUP does, and says what has changed.
func (a *Admin) ReloadSettings(ctx context.Context) (Reloaded, error) {
	if a.Reload == nil {
		return Reloaded{}, ErrNoReload
	}
	var logged warningBuffer
	r, err := a.Reload(context.WithValue(ctx, warningBufferKey{}, &logged))
	warnings := append([]string{}, r.Warnings...)
	for _, w := range logged.all() {
		warnings = append(warnings, w.Text)
	}
	// In JSON an empty list is [], not null.
	return Reloaded{
		Changed: append([]Change{}, r.Changed...), Reread: append([]string{}, r.Reread...),
		NeedRestart: append([]string{}, r.NeedRestart...), Failed: append([]string{}, r.Failed...), Warnings: warnings,
	}, err
}
