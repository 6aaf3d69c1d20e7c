package admin

import (
	"context"
	"fmt"
	"slices"

	"blindpost/cmd/blindpost/internal/cli/escape"
	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/shared/relay/admin"
	"blindpost/shared/settings"
)

// adminForget is `blindpost admin forget`. It warns if the id can connect again, as a stolen computer would at once.
func adminForget(ctx context.Context, call adminCall) error {
	var f admin.Forgotten
	if err := call.do(ctx, "forget", &f); err != nil {
		return err
	}
	err := report(call, f, func(call adminCall, f admin.Forgotten) error { return printDone("")(call, f.Done) })
	call.warnOfReturn(f)
	return err
}

func (call adminCall) warnOfReturn(f admin.Forgotten) {
	isOpen := slices.Contains(f.StillAdmittedBy, settings.Admission.Name)
	isListed := slices.Contains(f.StillAdmittedBy, settings.Admitted.Name)
	var cause, change string
	switch {
	case isOpen && isListed:
		cause = "admission is open and the setting admitted names it"
		change = "set admission to ask, remove the id from admitted"
	case isOpen:
		cause = "admission is open"
		change = "set admission to ask"
	case isListed:
		cause = "the setting admitted names it"
		change = "remove the id from that setting"
	default:
		return
	}
	apply := "reload or restart the relay"
	if call.stack != "" {
		apply = "deploy the stack"
	}
	steps := change + ", and " + apply
	if !isListed { // a group from a time of open admission stays in
		steps = change + ", " + apply + ", and forget it again if it has come back"
	}
	call.note("%s can connect again, because %s. To shut it out, %s.", f.ID, cause, steps)
	if call.stack != "" && !isOpen {
		command := escape.Line(terminal.Command("aws", "deploy", "--stack", call.stack, "--remove", f.ID))
		fmt.Fprintln(call.Stderr, terminal.Fit(call.Stderr, "For a stack of `aws deploy`, this does all that:"+terminal.OnOwnLine(command)))
	}
}
