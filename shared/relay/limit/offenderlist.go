package limit

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"blindpost/shared/relay/core"
	"blindpost/shared/table"
)

// One item names the members that were last shut out, so that the operator's commands and the brake's mails need no scan.

const (
	maxListed = 5
	listedFor = 7 * day
	attrList  = "j" // the offenders as JSON, the latest first
)

// listKey shares the heartbeat's partition, which `blindpost migrate` leaves with its deployment.
var listKey = table.Key{Partition: core.HeartbeatKey.Partition, Sort: "offenders"}

// Offender is a member that was shut out.
type Offender struct {
	Group  string    `json:"group"`
	Member string    `json:"member"`
	At     time.Time `json:"at"`
	Until  time.Time `json:"until"`
	// Offences counts its offences on that day.
	Offences int64 `json:"offences"`
}

// String begins with the id in a form that the admin commands take.
func (x Offender) String() string {
	return fmt.Sprintf("%s was shut out until %s, because its peer %s kept sending what was refused (offence %d of that day)",
		core.ShortGroup(x.Group), x.Until.UTC().Format("2006-01-02 15:04 UTC"), core.Short(x.Member), x.Offences)
}

// ListOffenders returns the latest offenders of the last week, one for each group, the latest first. It makes one read.
func ListOffenders(ctx context.Context, t table.Table, now time.Time) ([]Offender, error) {
	it, err := t.Get(ctx, listKey)
	if err != nil && !errors.Is(err, table.ErrNotFound) {
		return nil, fmt.Errorf("read the list of peers that were shut out: %w", err)
	}
	return decodeOffenders(it.Attrs[attrList].Str(), now), nil
}

func decodeOffenders(text string, now time.Time) []Offender {
	var all []Offender
	_ = json.Unmarshal([]byte(text), &all) // an unreadable list is begun anew
	return slices.DeleteFunc(all, func(x Offender) bool { return now.Sub(x.At) > listedFor })
}

func (o *Offenders) list(ctx context.Context, x Offender) error { return o.relist(ctx, x.Group, x) }

func (o *Offenders) unlist(ctx context.Context, group string) error { return o.relist(ctx, group) }

// relist replaces the entry of a group. It writes nothing if there is none to remove or to add.
func (o *Offenders) relist(ctx context.Context, group string, latest ...Offender) error {
	now := o.env.Now()
	return o.env.Rewrite(ctx, listKey, attrList, now.Add(listedFor), func(old string) (string, error) {
		others := slices.DeleteFunc(decodeOffenders(old, now), func(x Offender) bool { return x.Group == group })
		all := slices.Concat(latest, others)
		if len(all) == 0 {
			return "", nil
		}
		text, err := json.Marshal(all[:min(len(all), maxListed)])
		return string(text), err
	})
}
