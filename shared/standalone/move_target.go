package standalone

import (
	"fmt"
	"slices"
	"strings"

	"blindpost/shared/relay/admission"
	"blindpost/shared/relay/core"
	"blindpost/shared/relay/quota"
	"blindpost/shared/table"
)

// This file tells the unused target of a move from one that has data of its own, and says what that data is.

// isLeftover reports whether an item can outlive its group. The verification of a deployment creates a group and deletes
// it, but the group's scheduled sweeps stay until they are due, and its daily count until the day ends. Neither does
// harm without the group, and a group that still exists is noticed by its other items. An Aelos boat is not, but it stores
// nothing that a move could damage.
func isLeftover(k table.Key) bool { return core.IsDueItem(k) || quota.IsDailyCount(k) }

// maxFindings keeps the error about a busy target to a few lines.
const maxFindings = 6

// describeItems says what the items with these keys hold.
func describeItems(keys []table.Key) string {
	var findings []string
	for _, k := range keys {
		findings = append(findings, describeItem(k))
	}
	slices.Sort(findings)
	findings = slices.Compact(findings)
	if len(findings) > maxFindings {
		findings = append(findings[:maxFindings], fmt.Sprintf("and %d more", len(findings)-maxFindings))
	}
	return strings.Join(findings, "; ")
}

// describeItem names no more of a key than a log would.
func describeItem(k table.Key) string {
	if group, ok := strings.CutPrefix(k.Partition, core.GroupPrefix); ok {
		return "data of " + core.ShortGroup(group) + ", such as its pairings"
	}
	isOperators := k == admission.Key(k.Sort)
	switch {
	case isOperators && strings.Contains(k.Sort, "/"):
		return "an admission of " + core.ShortGroup(k.Sort)
	case isOperators:
		return "quota rules"
	case quota.IsDailyCount(k):
		return "daily counts"
	case strings.HasPrefix(k.Partition, "l/"):
		return "stored messages"
	case k.Partition == "vapid":
		return "a key for Web Push"
	}
	return "other items"
}
