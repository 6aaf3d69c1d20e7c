package hook

import (
	"path/filepath"
	"slices"
	"strconv"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/computer/agents"
)

// Plan is how `blindpost setup` gives all coding agents a hook, and keeps the flags of those that have one.
type Plan struct {
	// Kept names the coding agents whose hook needs no change, and Missing the others that are present.
	Kept, Missing []string
	// Commands are the arguments of the runs of this program that carry out the plan.
	Commands [][]string
}

// PlanFor returns the plan for a state. For "" an installed hook keeps its state, and a new one has the default.
func PlanFor(e cli.Env, state string) (plan Plan) {
	var stateFlags []string
	if state != "" {
		stateFlags = []string{"--state", state}
	}
	present := presentAgents(e)
	var fresh []string
	for _, a := range present {
		doc, entry, found := installedEntry(e, a)
		if !found {
			plan.Missing = append(plan.Missing, a.Name)
			fresh = append(fresh, a.ID)
			continue
		}
		flags := flagsOf(e, entry)
		wanted, _ := filepath.Abs(state) // if that fails, install says so
		hasState := state == "" || flags.State == wanted
		if hasState && problemOf(e, a, doc, entry) == "" {
			plan.Kept = append(plan.Kept, a.Name)
			continue
		}
		plan.Missing = append(plan.Missing, a.Name)
		plan.Commands = append(plan.Commands, slices.Concat(reinstallArgs(e, entry), stateFlags))
	}
	install := []string{"hook", "install"}
	switch {
	case len(fresh) == len(present): // install finds them by itself, or says that there is none
		plan.Commands = append(plan.Commands, slices.Concat(install, stateFlags))
	case len(fresh) > 0:
		plan.Commands = append(plan.Commands, slices.Concat(install, stateFlags, fresh))
	}
	return plan
}

// reinstallArgs returns the arguments that install an entry again with the flags that it has.
func reinstallArgs(e cli.Env, entry agents.Entry) []string {
	args := slices.Concat([]string{"hook", "install"}, entry.Command[2:])
	// Install has defaults of its own for these two, so their present values are spelled out.
	flags := flagsOf(e, entry)
	if !flags.Given("hold") {
		args = append(args, "--hold="+strconv.FormatBool(flags.hold))
	}
	if !flags.Given("finished-after") {
		args = append(args, "--finished-after", flags.finishedAfter.String())
	}
	return args
}

// installedEntry returns a coding agent's file, and an entry that `hook install` has written into it.
func installedEntry(e cli.Env, a agents.Agent) (doc []byte, _ agents.Entry, found bool) {
	doc, entries, _ := readSettings(a, a.Path(e)) // install says what is wrong with the file
	if len(entries) == 0 || flagsOf(e, entries[0]).agent == "" {
		return nil, agents.Entry{}, false
	}
	return doc, entries[0], true
}
