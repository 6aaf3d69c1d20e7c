//go:build !noaws

package doctor

import (
	"context"
	"strings"

	"blindpost/cmd/blindpost/internal/cli/terminal"
)

const checkNameQuotaRules = "quota rules"

// checkQuotaRules fails if the table has quota rules that the functions ignore. `migrate` copies a server's rules but not
// its settings, and a stack without the setting quota would then serve every customer without a limit. On other stacks
// there is nothing to report.
func (x *examination) checkQuotaRules(ctx context.Context) (_ check, applies bool) {
	if len(x.deployment.Addresses()) == 0 {
		return check{}, false
	}
	ctx, cancel := context.WithTimeout(ctx, x.settings.timeout)
	defer cancel()
	rules, err := x.deployment.ignoredQuotaRules(ctx)
	if err != nil { // the checks of the sweeper and the brake warn that the table cannot be read
		return skipped(terminal.SanitizeLine(err.Error())).because(errUnknown).retriedAfter(err), true
	}
	const advice = "To apply them, deploy with the setting quota; members=0 is enough, and sets no limit. " +
		"To delete a rule, give it without its limit, as in `blindpost admin --aws STACK quota --set members=`."
	ignored := terminal.SanitizeLine(strings.Join(rules, ", "))
	return failed(advice, "the functions ignore the stored rules, because the stack lacks the setting quota: %s", ignored), len(rules) > 0
}
