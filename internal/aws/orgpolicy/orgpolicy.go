// Package orgpolicy explains a refusal by a service control policy of AWS Organizations, which no permission overrides.
package orgpolicy

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
)

// Denies reports whether the text of an error names such a policy. AWS has no error code for that.
func Denies(text string) bool { return strings.Contains(text, "service control policy") }

// denial matches how IAM words a refusal. CloudFormation passes on only this text, in the events of a stack.
var denial = regexp.MustCompile(`not authorized to perform:? ([a-zA-Z0-9-]+:\w+)`)

// DeniedActions sorts the actions that an error names, with one refusal on each line. Such a policy has denied those
// in forbidden, and more permissions would allow those in missing.
func DeniedActions(text string) (forbidden, missing []string) {
	for line := range strings.Lines(text) {
		for _, match := range denial.FindAllStringSubmatch(line, -1) {
			if Denies(line) {
				forbidden = append(forbidden, match[1])
			} else {
				missing = append(missing, match[1])
			}
		}
	}
	slices.Sort(forbidden)
	slices.Sort(missing)
	return slices.Compact(forbidden), slices.Compact(missing)
}

// readStack is the first action of every command in a region. A policy that closes the region denies it too, so after
// another refusal the region is known to be open.
const readStack = "cloudformation:DescribeStacks"

// Advice names the likely cause of an error for which [Denies] is true. The region is "" if it is not known.
func Advice(text, region string) string {
	forbidden, _ := DeniedActions(text)
	if slices.Contains(forbidden, readStack) {
		return "The account probably may not use the region " + cmp.Or(region, "that you have chosen") + ", and more permissions cannot help.\n" +
			"Some new accounts have only one region, which AWS's console shows. Pass it with --region, or ask the administrator of your organization."
	}
	return "A service control policy forbids " + cmp.Or(strings.Join(forbidden, ", "), "this action") + ", and more permissions cannot help.\n" +
		"Ask the administrator of your organization to allow it."
}
