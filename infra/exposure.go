//go:build cdk

package main

import (
	"slices"

	"blindpost/internal/aws/awsstack"
	declared "blindpost/shared/settings"
)

// This file warns before a deployment opens a relay to anybody, or restricts one that is open. The deployed settings are
// nil if no relay runs, or if its stack cannot be read.

// These lines choose who may use a relay. They go at [pastePlace].
const (
	privateLines = `  "blindpost:personal": true,` + "\n" + `  "blindpost:brake": true,`
	publicLine   = `  "blindpost:personal": false,`
)

func (s *settings) warnIfUnprotected(deployed map[string]string) {
	knownToBeOpen := deployed != nil && !isProtected(deployed)
	// An empty personal may come from an unset shell variable, so only a value counts as a choice.
	if knownToBeOpen || s.IsSet(declared.Personal) || isProtected(awsstack.Chosen(s.Values)) {
		return
	}
	s.warnings = append(s.warnings, "a deployment makes a relay that is open to anybody, and has no spending brake.\n"+awsstack.WorstCase(s.Values)+"\n"+
		"In a terminal, make deploy asks before a first deployment whether you want a private relay with a brake.\n"+
		"To get one without that question, paste these lines "+pastePlace+":\n"+privateLines+"\n"+
		"If the relay has been open before, deploy them with "+guardFlag+" (in ARGS, if you use make).\n"+
		"For a public relay, this line turns the warning off:\n"+publicLine+"\n"+duplicateAdvice)
}

func (s *settings) warnIfRestricted(deployed map[string]string) {
	wasOpen, _ := awsstack.ProtocolsByAccess(deployed)
	if deployed == nil || wasOpen == nil {
		return
	}
	next := awsstack.Chosen(s.Values)
	var causes []string
	for _, name := range []string{declared.Personal.Name, declared.Brake.Name} {
		if deployed[name] == "" && next[name] != "" {
			causes = append(causes, name)
		}
	}
	staysOpen, _ := awsstack.ProtocolsByAccess(next)
	closes := slices.ContainsFunc(wasOpen, func(protocol string) bool { return !slices.Contains(staysOpen, protocol) })
	if closes && slices.Contains(s.named, declared.Admission.Name) {
		causes = append(causes, declared.Admission.Name)
	}
	if causes == nil {
		return
	}
	s.warnings = append(s.warnings, "the deployed relay is open, and a deployment restricts it with these settings:\n"+
		contextLines(causes, s.Told(declared.Stack))+"\n"+
		`If they are meant for another stack, remove them from the "context" in cdk.json, or in ~/.cdk.json, which applies to all your stacks.`)
}
