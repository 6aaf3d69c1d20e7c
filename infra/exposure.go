//go:build cdk

package main

import (
	"slices"

	"blindpost/internal/awsstack"
	declared "blindpost/shared/settings"
)

// This file warns before a deployment opens a relay to anybody, or restricts one that is open. The deployed settings are
// nil if there is no stack, or if it cannot be read.

func (s *settings) warnIfUnprotected(deployed map[string]string) {
	knownToBeOpen := deployed != nil && !isProtected(deployed)
	if knownToBeOpen || slices.Contains(s.named, declared.Personal.Name) || isProtected(awsstack.Chosen(s.Values)) {
		return
	}
	s.warnings = append(s.warnings, "a deployment makes a relay that is open to anybody, and has no spending brake.\n"+awsstack.WorstCase(s.Values)+`
In a terminal, make deploy asks before a first deployment whether you want a private relay with a brake.
To get one without that question, add these keys to the "context" in cdk.json:
  "blindpost:personal": true,
  "blindpost:brake": true
For a public relay, "blindpost:personal": false turns this warning off.`)
}

func (s *settings) warnIfRestricted(deployed map[string]string) {
	wasOpen := openProtocols(deployed)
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
	staysOpen := openProtocols(next)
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

// openProtocols returns the protocols in which the settings of a record admit anybody.
func openProtocols(chosen map[string]string) []string {
	var open []string
	for _, protocol := range []string{"skald", "agentknock", "aelos"} {
		if awsstack.IsOpen(chosen, protocol) {
			open = append(open, protocol)
		}
	}
	return open
}
