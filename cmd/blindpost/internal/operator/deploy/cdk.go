//go:build !noaws

package deploy

import (
	"context"
	"fmt"
	"slices"

	"github.com/aws/aws-sdk-go-v2/service/cloudformation/types"

	"blindpost/cmd/blindpost/internal/operator/doctor"
	"blindpost/internal/aws/awsstack"
	"blindpost/internal/aws/orgpolicy"
	"blindpost/internal/aws/stack"
)

// isCDKRelay reports whether the CDK has deployed the stack from our app. A stack that is being created has no outputs
// yet, and one of the earliest releases has no version.
func (d *deployed) isCDKRelay() bool {
	return !d.ByCommand && (d.Version != "" || d.output("MessageFunction") != "")
}

// useCDKRelay returns what a computer needs of a stack of the CDK. It refuses options that would change the stack.
func (t *target) useCDKRelay(d *deployed, o Options) (*CDKRelay, error) {
	if len(o.Settings) > 0 || o.BudgetEmail != "" {
		refusal := &foreignStackError{target: t, isRelay: true, admit: o.Admit}
		return nil, fmt.Errorf("%w\nTo use the stack as it is, run this command without --set and --budget-email", refusal)
	}
	if err := t.checkRunning(d); err != nil {
		return nil, err
	}
	query := awsstack.SkaldQuery(d.Settings)
	r := &CDKRelay{
		Name:        t.name,
		Description: t.String(),
		RelayURL:    d.output("ApiUrl") + query,
		AppURL:      d.output("AppUrl"),
		Open:        awsstack.IsOpen(d.Settings, "skald"),
		Admit:       t.admit,
	}
	r.Addresses = slices.DeleteFunc([]string{r.RelayURL, d.output("Url"), d.output("BinaryUrl")}, func(url string) bool { return url == "" })
	if awsstack.PairsAtDomain(d.Settings) {
		r.RelayURL = d.output("Url")
	}
	return r, nil
}

// checkRunning fails unless a stack serves clients. It does during an update, and after one that has failed.
func (t *target) checkRunning(d *deployed) error {
	switch status := d.StackStatus; {
	case status == types.StackStatusCreateInProgress:
		return fmt.Errorf("the CDK is still creating %s. Wait until it has finished, and run this command again", t)
	case onlyDeletable(status), status == types.StackStatusRollbackInProgress, status == types.StackStatusDeleteInProgress, d.output("ApiUrl") == "":
		return fmt.Errorf("%s belongs to the CDK, and is not running (%s). Deploy it with make deploy, and run this command again", t, status)
	}
	return nil
}

func (t *target) admit(ctx context.Context, id string) error {
	err := doctor.OpenStack(t.login, t.name).Admit(ctx, id, "")
	if err == nil {
		return nil
	}
	err = t.withRegion(fmt.Errorf("failed to admit this computer: %w", err))
	return fmt.Errorf("%w\n%s\nThen run this command again", explained{err}, t.askToAdmit(id))
}

// withOtherWayIn adds advice to a refusal to read the stack. The CDK can deploy with credentials that may do nothing but
// assume its roles.
func (t *target) withOtherWayIn(err error, ids []string) error {
	if len(ids) != 1 || !stack.IsDenied(err) || orgpolicy.Denies(err.Error()) {
		return err
	}
	return fmt.Errorf("%w\nIf the CDK has deployed that stack, these credentials may only be able to assume its roles. %s\n"+
		"Then pair with the command in the stack's output PairCommand", err, t.askToAdmit(ids[0]))
}

// askToAdmit leaves the profile out of its command, because that profile has just been refused.
func (t *target) askToAdmit(id string) string {
	other := *t
	other.profile = ""
	return "Somebody with the permissions of `admin --aws` can admit this computer with:\n" + other.admitCommand(id)
}
