package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"blindpost/shared/relay/admin"
)

var errReloadOnAWS = errors.New("there is nothing to reload on AWS: the functions get their settings from the stack, so change them and run `cdk deploy`")

func adminReload(ctx context.Context, call adminCall) error {
	var r admin.Reloaded
	err := call.do(ctx, "reload", &r)
	if err == nil {
		err = report(call, r, printReloaded)
	}
	if err == nil && len(r.Failed) > 0 {
		err = errors.New("not everything was applied:\n" + strings.Join(r.Failed, "\n"))
	}
	return err
}

func printReloaded(call adminCall, r admin.Reloaded) error {
	var rows [][]string
	for _, c := range r.Changed {
		rows = append(rows, []string{"changed", fmt.Sprintf("%s: %s -> %s", c.Setting, cmp.Or(c.From, "(none)"), cmp.Or(c.To, "(none)"))})
	}
	for _, name := range r.Reread {
		rows = append(rows, []string{"new content", name})
	}
	for _, name := range r.NeedRestart {
		rows = append(rows, []string{"needs a restart", name})
	}
	for _, text := range r.Warnings {
		rows = append(rows, []string{"warning", text})
	}
	if len(rows) == 0 && len(r.Failed) == 0 {
		call.say("Nothing has changed.")
	}
	return call.table(rows...)
}
