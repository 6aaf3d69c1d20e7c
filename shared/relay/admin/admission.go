package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"
	"unicode/utf8"

	"blindpost/internal/textfile"
	"blindpost/shared/internal/admission"
	"blindpost/shared/internal/core"
	"blindpost/shared/settings"
)

// Asking is somebody new who was refused.
type Asking struct {
	ID    string     `json:"id"`
	From  string     `json:"from"`
	First *time.Time `json:"first"`
	Last  *time.Time `json:"last"`
	Times int        `json:"times"`
}

// Asking are those who were refused and are waiting to be admitted, the last in front.
func (a *Admin) Asking(ctx context.Context) ([]Asking, error) {
	all := []Asking{}
	asking, err := a.relay().Admission.Pending(ctx)
	for _, x := range asking {
		all = append(all, Asking{ID: x.ID, From: x.From, First: stamp(x.First), Last: stamp(x.Last), Times: x.Times})
	}
	return all, err
}

// ErrForm says that an id cannot be admitted.
var ErrForm = errors.New("nobody who asks has that id; to admit somebody before they ask, give all of it: skald/ and 64 hexadecimal digits, agentknock/ and 26 letters and digits, or aelos/ and the name of the organisation")

// MaxLabel is the most characters that a new label may have: as many as a quota rule can name. Longer ones that are
// stored keep working.
const MaxLabel = 200

// ErrLabel says that a label is too long.
var ErrLabel = fmt.Errorf("a label has at most %d characters", MaxLabel)

// Admit lets somebody new begin: one who asks, or whoever comes with a whole id. For one who is here
// already it gives the label.
func (a *Admin) Admit(ctx context.Context, r Request) (Done, error) {
	if n := utf8.RuneCountInString(r.Label); n > MaxLabel {
		return Done{}, fmt.Errorf("%w, and this one has %d", ErrLabel, n)
	}
	id, err := a.toAdmit(ctx, r.ID)
	if err != nil {
		return Done{}, err
	}
	if r.Label == "" { // quotas hang on the one that it has
		if r.Label, err = a.relay().Admission.Label(ctx, id); err != nil {
			return Done{}, err
		}
	}
	return Done{ID: id}, a.relay().Admission.Admit(ctx, id, r.Label)
}

// toAdmit is the id that the operator means by admit. One who asks goes before a group whose id begins alike. It does
// not go before a label: anybody can ask with an id that begins like a label, and would be admitted in its place.
func (a *Admin) toAdmit(ctx context.Context, typed string) (string, error) {
	id := settings.NormalizeID(typed)
	// With an invisible character it has to be an id that the relay has seen.
	if settings.IsID(id) && textfile.Invisible(id) == "" {
		return id, nil
	}
	asking, err := a.relay().Admission.Pending(ctx)
	if err != nil {
		return "", err
	}
	all, err := a.matches(ctx, typed)
	if err != nil {
		return "", err
	}
	if asking = slices.DeleteFunc(asking, func(x admission.Request) bool { return !fitsAdmitted(x.ID, id) }); len(asking) > 0 {
		all = slices.DeleteFunc(all, func(m match) bool { return m.label != typed })
	}
	for _, x := range asking {
		all = append(all, match{id: x.ID})
	}
	m, err := only(all)
	if errors.Is(err, ErrNobody) {
		err = pointOut(ErrForm, typed)
	}
	return m.id, err
}

// Admitted is an id that may connect.
type Admitted struct {
	ID    string `json:"id"`
	Label string `json:"label,omitempty"`
	// At is when the operator has admitted it; null if only the setting admitted names it.
	At *time.Time `json:"at"`
}

// Admitted lists the admitted ids that have no group, in order: they have not connected, or their group has expired. It
// has every admitted Aelos organisation, because the relay keeps only hashes of the boats' names.
func (a *Admin) Admitted(ctx context.Context) ([]Admitted, error) {
	admitted, err := a.admissions(ctx)
	if err != nil {
		return nil, err
	}
	err = a.groups(ctx, func(group string, _ core.Operated) error {
		delete(admitted, group)
		return nil
	})
	all := slices.AppendSeq([]Admitted{}, maps.Values(admitted))
	slices.SortFunc(all, func(a, b Admitted) int { return cmp.Compare(a.ID, b.ID) })
	return all, err
}

// admissions returns all that the settings or the operator have admitted, by id.
func (a *Admin) admissions(ctx context.Context) (map[string]Admitted, error) {
	entries, err := a.relay().Admission.List(ctx)
	all := make(map[string]Admitted, len(entries))
	for _, e := range entries {
		all[e.ID] = Admitted{ID: e.ID, Label: e.Label, At: stamp(e.At)}
	}
	return all, err
}
