package admin

import (
	"cmp"
	"fmt"
	"strings"

	"blindpost/shared/relay/admin"
)

// printQuotas prints the quota rules, or the usage and limits of one id if the command named one.
func printQuotas(call adminCall, q admin.Quotas) error {
	if q.ID == "" {
		return call.table(
			[]string{"from the settings", cmp.Or(strings.Join(q.Settings, ", "), "none")},
			[]string{"from --set", cmp.Or(strings.Join(q.Operator, ", "), "none")},
		)
	}
	call.say("%s", labelled(q.ID, q.Label))
	rows := [][]string{{"QUOTA", "USED", "LIMIT"}}
	for _, u := range q.Use {
		used, limit := fmt.Sprint(u.Used), fmt.Sprint(u.Limit)
		if strings.Contains(u.Name, "bytes") {
			used = bytesText(u.Used)
			limit = bytesText(u.Limit)
		}
		if u.Limit == 0 {
			limit = "none"
		}
		rows = append(rows, []string{u.Name, used, limit})
	}
	return call.table(rows...)
}
