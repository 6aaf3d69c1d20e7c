package settings

import "strings"

// The names of the quotas.
const (
	QuotaMembers     = "members"
	QuotaConnections = "connections"
	QuotaStored      = "stored-bytes"
	QuotaMessages    = "messages-per-day"
	QuotaBytes       = "bytes-per-day"
)

// QuotaRule is one rule of Quota, written NAME=LIMIT or LABEL:NAME=LIMIT. A rule without a label
// is the default. The limit 0 lifts a quota.
type QuotaRule struct {
	Label, Name string
	Limit       int64
}

var quotaRules = listOf("RULES", "rules such as members=5 or LABEL:stored-bytes=4MiB, separated by commas; "+
	"the names are members, connections, stored-bytes, messages-per-day and bytes-per-day", func(s string) (string, bool) {
	s = normalizeRule(s)
	_, ok := ReadQuotaRule(s)
	return s, ok
})

// normalizeRule drops the spaces around the colon and the equals sign of a rule, and writes
// its name in lower case.
func normalizeRule(s string) string {
	label := ""
	if i := strings.LastIndex(s, ":"); i >= 0 {
		label = strings.TrimSpace(s[:i]) + ":"
		s = s[i+1:]
	}
	name, limit, _ := strings.Cut(s, "=")
	return label + strings.ToLower(strings.TrimSpace(name)) + "=" + strings.TrimSpace(limit)
}

// holdsRule matches what would be the label if two rules had no comma between them, as in
// "members=3 family:members=10". Neither rule would then apply to anybody.
var holdsRule = matches(`(?i).*(?:(?:members|connections|stored-bytes|per-day)\s*(?:=|:\s*\d)|=\s*\d\w*[\s;|]).*`)

// ReadQuotaRule reads one rule.
func ReadQuotaRule(s string) (r QuotaRule, ok bool) {
	if i := strings.LastIndex(s, ":"); i >= 0 {
		if r.Label, ok = line.read(s[:i]); !ok || holdsRule(r.Label) {
			return r, false
		}
		s = s[i+1:]
	}
	r.Name, s, _ = strings.Cut(s, "=")
	switch r.Name {
	case QuotaMembers, QuotaConnections, QuotaMessages:
		r.Limit, ok = readCount(s)
	case QuotaStored, QuotaBytes:
		r.Limit, ok = readSize(s)
	default:
		ok = false
	}
	return r, ok
}
