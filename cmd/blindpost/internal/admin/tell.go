package admin

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"blindpost/shared/relay/admin"
)

// What `blindpost admin` tells a person.

// table prints rows in columns.
func (call adminCall) table(rows ...[]string) error {
	w := tabwriter.NewWriter(call.Stdout, 0, 0, 2, ' ', 0)
	for _, row := range rows {
		fmt.Fprintln(w, strings.TrimRight(strings.Join(row, "\t"), "\t "))
	}
	return w.Flush()
}

func bytesText(n int64) string {
	for _, u := range []struct {
		name string
		size int64
	}{{"GB", 1 << 30}, {"MB", 1 << 20}, {"KB", 1 << 10}} {
		if n >= u.size {
			return fmt.Sprintf("%.1f %s", float64(n)/float64(u.size), u.name)
		}
	}
	return fmt.Sprintf("%d bytes", n)
}

// ago is how long ago something was, "-" if that is not known.
func ago(t *time.Time) string {
	if t == nil {
		return "-"
	}
	d := time.Since(*t)
	switch {
	case d < time.Minute:
		return fmt.Sprintf("%ds", max(0, int(d.Seconds())))
	case d < time.Hour:
		return fmt.Sprintf("%dm", int(d.Minutes()))
	case d < 48*time.Hour:
		return fmt.Sprintf("%dh", int(d.Hours()))
	}
	return fmt.Sprintf("%dd", int(d.Hours()/24))
}

// presence says whether somebody is connected, or how long they have been away.
func presence(t admin.Totals, seen *time.Time) string {
	switch {
	case t.Connections == 1:
		return "connected"
	case t.Connections > 1:
		return fmt.Sprintf("%d connections", t.Connections)
	case seen != nil:
		return "away for " + ago(seen)
	}
	return "away"
}

func waitingText(t admin.Totals) string {
	if t.Waiting == 0 {
		return "-"
	}
	return fmt.Sprintf("%d (%s, oldest %s)", t.Waiting, bytesText(t.WaitingBytes), ago(t.Oldest))
}

func tellOverview(call adminCall, o admin.Overview) error {
	if o.Started != nil { // functions have no start
		fmt.Fprintf(call.Stdout, "Blindpost %s, running for %s\n\n", cmp.Or(o.Version, "of an unknown version"), ago(o.Started))
	}
	rows := [][]string{{"PROTOCOL", "GROUPS", "ONLINE", "PEERS", "CONNECTIONS", "SUSPENDED", "WAITING"}}
	for _, p := range o.Protocols {
		rows = append(rows, []string{p.Name, fmt.Sprint(p.Groups), fmt.Sprint(p.Online), fmt.Sprint(p.Peers), fmt.Sprint(p.Connections), fmt.Sprint(p.Suspended), waitingText(p.Totals)})
	}
	if err := call.table(rows...); err != nil {
		return err
	}
	fmt.Fprintln(call.Stdout)
	rows = nil
	if d := o.Database; d != nil {
		text := bytesText(d.Size)
		if d.Usable > 0 {
			text += fmt.Sprintf(", %s in use of %s", bytesText(d.Used), bytesText(d.Usable))
		}
		if d.DiskFree > 0 {
			text += ", " + bytesText(d.DiskFree) + " free on the disk"
		}
		rows = append(rows, []string{"database", text})
	}
	if o.Files.Limit > 0 {
		rows = append(rows, []string{"open files", fmt.Sprintf("%d of %d", o.Files.Open, o.Files.Limit)})
	}
	if o.CertificateEnds != nil {
		rows = append(rows, []string{"certificate", "ends " + o.CertificateEnds.Format(time.DateOnly)})
	}
	if err := call.table(rows...); err != nil {
		return err
	}
	for _, w := range o.Warnings {
		fmt.Fprintf(call.Stdout, "%s ago  %s  %s\n", ago(&w.At), w.Level, w.Text)
	}
	return nil
}

func tellGroups(call adminCall, groups []admin.Group) error {
	if len(groups) == 0 {
		fmt.Fprintln(call.Stdout, "Nobody is here yet.")
		return nil
	}
	slices.SortFunc(groups, func(a, b admin.Group) int { return strings.Compare(a.ID, b.ID) })
	rows := [][]string{{"ID", "PEERS", "PRESENCE", "WAITING", ""}}
	for _, g := range groups {
		rows = append(rows, []string{g.ID, fmt.Sprint(g.Peers), presence(g.Totals, g.Seen), waitingText(g.Totals), strings.TrimSpace(g.Label + "  " + suspended(g))})
	}
	return call.table(rows...)
}

func tellAsking(call adminCall, asking []admin.Asking) error {
	if len(asking) == 0 {
		fmt.Fprintln(call.Stdout, "Nobody asks.")
		return nil
	}
	rows := [][]string{{"ID", "FROM", "FIRST", "LAST", "TIMES"}}
	for _, x := range asking {
		rows = append(rows, []string{x.ID, cmp.Or(x.From, "-"), ago(x.First), ago(x.Last), fmt.Sprint(x.Times)})
	}
	return call.table(rows...)
}

func suspended(g admin.Group) string {
	if g.Suspended {
		return "suspended"
	}
	return ""
}

func tellGroup(call adminCall, g admin.Group) error {
	fmt.Fprintln(call.Stdout, strings.TrimSpace(g.ID+"  "+g.Label+"  "+suspended(g)))
	rows := [][]string{{"PEER", "ROLE", "STATE", "PRESENCE", "WAITING", "PUSH", ""}}
	for _, p := range g.Who {
		text := presence(p.Totals, p.Seen)
		if p.Since != nil {
			text += " for " + ago(p.Since)
		}
		rows = append(rows, []string{p.ID, p.Role, cmp.Or(p.State, "-"), text, waitingText(p.Totals), cmp.Or(p.Push, "-"), strings.Join(p.Addresses, " ")})
	}
	return call.table(rows...)
}

// tellDone says what was done, and how many of what.
func tellDone(what string) func(adminCall, admin.Done) error {
	return func(call adminCall, d admin.Done) error {
		text := strings.TrimSpace(d.ID + " " + d.Peer)
		if what == "" {
			fmt.Fprintf(call.Stdout, "%s: done\n", text)
		} else {
			fmt.Fprintf(call.Stdout, "%s: %d %s\n", text, d.Count, what)
		}
		return nil
	}
}

func tellCheck(call adminCall, c admin.Checked) error {
	for _, f := range c.Faults {
		fmt.Fprintln(call.Stdout, f)
	}
	fmt.Fprintf(call.Stdout, "%d items, %d faults\n", c.Items, len(c.Faults))
	return faulty(c)
}

// faulty is an error if something is wrong: the status of the command says so.
func faulty(c admin.Checked) error {
	if len(c.Faults) > 0 {
		return fmt.Errorf("%d things that are stored do not agree: please report them", len(c.Faults))
	}
	return nil
}

func tellCompact(call adminCall, c admin.Compacted) error {
	_, err := fmt.Fprintf(call.Stdout, "the database had %s and has %s\n", bytesText(c.Before), bytesText(c.After))
	return err
}
