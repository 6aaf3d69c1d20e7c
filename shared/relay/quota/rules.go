package quota

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"blindpost/shared/relay/admission"
	"blindpost/shared/relay/core"
	"blindpost/shared/settings"
	"blindpost/shared/table"
)

// Rules come from the settings and from the operator, whose rules win and are stored in one item. A
// single-process relay reads the item at startup. Lambda reads it once a minute, and only if the
// settings have a rule, so that a relay without quotas pays nothing for them.

var rulesKey = admission.Key("quotas")

const attrRules = "r" // written as in the settings

// storedRules are the operator's rules, and the time at which they were read.
type storedRules struct {
	text  string
	rules []core.QuotaRule
	read  time.Time
}

// ruleLists holds the rules of the settings, and then those of the operator. A later rule wins.
type ruleLists [2][]core.QuotaRule

func (qs *Quotas) rules(ctx context.Context) (ruleLists, error) {
	if qs.IgnoresStored() {
		return ruleLists{}, nil
	}
	if qs.shared && !qs.fresh(qs.stored.Load().read) {
		if _, err := qs.Load(ctx, qs.env.Table); err != nil {
			return ruleLists{}, err
		}
	}
	return ruleLists{qs.env.Limits().Quota, qs.stored.Load().rules}, nil
}

// IgnoresStored reports whether the operator's rules have no effect. A table can have some nevertheless, if it has moved
// from a server, or if the setting quota has been removed.
func (qs *Quotas) IgnoresStored() bool { return qs.shared && len(qs.env.Limits().Quota) == 0 }

// applyTo applies the rules with a label to q, and reports whether any rule has another label.
func (lists ruleLists) applyTo(q *core.Quota, label string) (hasOthers bool) {
	for _, rules := range lists {
		for _, rule := range rules {
			if rule.Label == label {
				apply(q, rule)
			} else {
				hasOthers = true
			}
		}
	}
	return hasOthers
}

// SplitRules splits a comma-separated list of rules.
func SplitRules(list string) []string {
	return strings.FieldsFunc(list, func(r rune) bool { return r == ',' })
}

// Load reads the operator's rules from a table, puts them in force and returns them.
func (qs *Quotas) Load(ctx context.Context, from table.Table) (string, error) {
	for {
		before := qs.stored.Load()
		it, err := from.Get(ctx, rulesKey)
		if err != nil && !errors.Is(err, table.ErrNotFound) {
			return "", fmt.Errorf("read the quotas: %w", err)
		}
		// A slow read must not replace a newer one.
		text := it.Attrs[attrRules].Str()
		loaded := &storedRules{text: text, rules: core.ParseQuota(SplitRules(text)...), read: qs.env.Now()}
		if qs.stored.CompareAndSwap(before, loaded) || qs.stored.Load().text == text {
			return text, nil
		}
	}
}

// ErrRule says that a rule cannot be parsed.
var ErrRule = errors.New("a quota must be " + settings.Quota.Want)

// ErrIgnored says that a new rule would have no effect; see [Quotas.IgnoresStored].
var ErrIgnored = errors.New("quotas are disabled in the functions: deploy them with the setting quota first; members=0 is enough")

// Change adds a list of rules to those of the operator. A rule that ends with "=" deletes the earlier
// one.
func (qs *Quotas) Change(ctx context.Context, list string) error {
	err := qs.env.Rewrite(ctx, rulesKey, attrRules, time.Time{}, func(old string) (string, error) {
		rules := SplitRules(old)
		for _, rule := range SplitRules(list) {
			rule = strings.TrimSpace(rule)
			name := ruleName(rule)
			rules = slices.DeleteFunc(rules, func(other string) bool { return ruleName(other) == name })
			switch {
			case rule == name:
				rule += "0"
			case qs.IgnoresStored():
				return "", ErrIgnored
			default:
				rules = append(rules, rule)
			}
			if _, ok := settings.ReadQuotaRule(rule); !ok {
				return "", ErrRule
			}
		}
		return strings.Join(rules, ","), nil
	})
	if err == nil {
		_, err = qs.Load(ctx, qs.env.Table)
	}
	return err
}

// ruleName is a rule without its limit.
func ruleName(rule string) string { return rule[:strings.LastIndex(rule, "=")+1] }
