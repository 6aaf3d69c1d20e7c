package admin

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"blindpost/cmd/blindpost/internal/cli/escape"
	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/cmd/blindpost/internal/operator/access"
	"blindpost/shared/relay/admin"
)

// overview is the answer of `blindpost admin overview`. The list of pending admissions is not part
// of admin.Overview, because the status page serves that without authentication.
type overview struct {
	admin.Overview
	Asking []admin.Asking `json:"asking"`
}

// askingShown is how many pending admissions the overview lists, newest first.
const askingShown = 5

func adminOverview(ctx context.Context, call adminCall) error {
	var o overview
	if err := call.do(ctx, "overview", &o.Overview); err != nil {
		return err
	}
	if err := call.do(ctx, "asking", &o.Asking); err != nil {
		return err
	}
	return report(call, o, printOverview)
}

func printOverview(call adminCall, o overview) error {
	if o.Started != nil { // a relay on Lambda has no start time
		call.say("Blindpost %s, running for %s", cmp.Or(o.Version, "of an unknown version"), ago(o.Started))
		call.say("")
	}
	rows := [][]string{{"PROTOCOL", "GROUPS", "ONLINE", "PEERS", "CONNECTIONS", "SUSPENDED", "WAITING"}}
	for _, p := range o.Protocols {
		rows = append(rows, []string{p.Name, fmt.Sprint(p.Groups), fmt.Sprint(p.Online), fmt.Sprint(p.Peers), fmt.Sprint(p.Connections), fmt.Sprint(p.Suspended), waitingText(p.Totals)})
	}
	if err := call.table(rows...); err != nil {
		return err
	}
	call.say("")
	if len(o.Asking) > 0 {
		call.say("Waiting for admission: %d. `blindpost admin admit ID` lets one in, `list --asking` shows all.", len(o.Asking))
		if err := printAsking(call, o.Asking[:min(len(o.Asking), askingShown)]); err != nil {
			return err
		}
		call.say("")
	}
	rows = [][]string{{"access", access.OfProtocols(o.Protocols)}}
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
		rows = append(rows, []string{"certificate", certificateText(o.Overview)})
	}
	if p := o.Push; p != nil {
		state := map[bool]string{true: "on", false: "off"}
		rows = append(rows, []string{"push", fmt.Sprintf("web app %s, iOS %s, Android %s", state[p.Web], state[p.IOS], state[p.Android])})
	}
	if err := call.table(rows...); err != nil {
		return err
	}
	for _, w := range o.Warnings {
		fmt.Fprintln(call.Stdout, terminal.Fit(call.Stdout, escape.Lines(ago(&w.At)+" ago  "+w.Level+"  "+w.Text)))
	}
	return nil
}

func certificateText(o admin.Overview) string {
	day := o.CertificateEnds.Format(time.DateOnly)
	switch {
	case !o.At.Before(*o.CertificateEnds):
		return "expired on " + day + ": clients refuse the relay"
	case o.CertificateEndsSoon:
		return "ends " + day + ": its renewal is overdue"
	}
	return "ends " + day
}
