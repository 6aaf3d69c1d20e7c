// Package orgpolicy explains a refusal by a service control policy of AWS Organizations, which no permission overrides.
package orgpolicy

import (
	"cmp"
	"strings"
)

// Denies reports whether the text of an error names such a policy. AWS has no error code for that.
func Denies(text string) bool { return strings.Contains(text, "service control policy") }

// Advice names the likely cause. The region is "" if it is not known.
func Advice(region string) string {
	return "The account probably may not use the region " + cmp.Or(region, "that you have chosen") + ", and more permissions cannot help.\n" +
		"Some new accounts have only one region, which AWS's console shows. Pass it with --region, or ask the administrator of your organization."
}
