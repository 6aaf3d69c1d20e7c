package relay

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"blindpost/shared/settings"
	"blindpost/shared/table"
)

// The rules of quotas come from the settings and from the operator, whose rules win. One item keeps
// the operator's rules. A single process reads it at its start. Each of many processes reads it once
// a minute, and only if the settings have a rule: a relay without quotas pays nothing for them.

var rulesKey = doorKey("quotas")

// quotaFresh is how long a process trusts what it has read of rules, labels and the use of a day.
const quotaFresh = time.Minute

func (r *Relay) fresh(read time.Time) bool {
	age := r.now().Sub(read)
	return age >= 0 && age < quotaFresh
}

func (r *Relay) quotaRules(ctx context.Context) ([]settings.QuotaRule, error) {
	set := r.limits.Load().Quota
	if r.distributed && set != "" && !r.fresh(r.quotas.kept.Load().at) {
		if _, err := r.LoadQuotas(ctx, r.table); err != nil {
			return nil, err
		}
	}
	kept := r.quotas.kept.Load().text
	p := r.quotas.parsed.Load()
	if p == nil || p.set != set || p.kept != kept {
		p = &parsedRules{set: set, kept: kept}
		for _, text := range SplitRules(set + "," + kept) {
			if rule, ok := settings.ReadQuotaRule(text); ok {
				p.all = append(p.all, rule)
			}
		}
		r.quotas.parsed.Store(p)
	}
	return p.all, nil
}

// SplitRules splits a list of rules.
func SplitRules(list string) []string {
	return strings.FieldsFunc(list, func(r rune) bool { return r == ',' })
}

// LoadQuotas reads the operator's rules from a table, puts them in force and returns them.
func (r *Relay) LoadQuotas(ctx context.Context, from table.Table) (string, error) {
	for {
		before := r.quotas.kept.Load()
		it, err := from.Get(ctx, rulesKey)
		if err != nil && !errors.Is(err, table.ErrNotFound) {
			return "", fmt.Errorf("failed to read the quotas: %w", err)
		}
		// A slow read must not replace a newer one.
		text := it.Attrs[attrRules].Str()
		if r.quotas.kept.CompareAndSwap(before, &keptRules{text, r.now()}) || r.quotas.kept.Load().text == text {
			return text, nil
		}
	}
}

// ErrRule says that a rule of a quota cannot be read.
var ErrRule = errors.New("a quota must be " + settings.Quota.Want)

// ChangeQuotas adds a list of rules to those of the operator. A rule that ends with "=" takes the
// earlier one back.
func (r *Relay) ChangeQuotas(ctx context.Context, list string) error {
	if r.distributed && r.Limits().Quota == "" {
		return errors.New("the functions look for no quotas: deploy them with the setting quota first; members=0 is enough")
	}
	err := r.rewrite(ctx, rulesKey, attrRules, time.Time{}, func(old string) (string, error) {
		rules := SplitRules(old)
		for _, rule := range SplitRules(list) {
			rule = strings.TrimSpace(rule)
			name := ruleName(rule)
			rules = slices.DeleteFunc(rules, func(other string) bool { return ruleName(other) == name })
			if rule == name {
				rule += "0"
			} else {
				rules = append(rules, rule)
			}
			if _, ok := settings.ReadQuotaRule(rule); !ok {
				return "", ErrRule
			}
		}
		return strings.Join(rules, ","), nil
	})
	if err == nil {
		_, err = r.LoadQuotas(ctx, r.table)
	}
	return err
}

// ruleName is a rule without its limit.
func ruleName(rule string) string { return rule[:strings.LastIndex(rule, "=")+1] }
