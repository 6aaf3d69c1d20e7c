//go:build !noaws

package deploy

import (
	"cmp"
	"context"
	_ "embed"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/arn"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/iam/types"

	"blindpost/shared/settings"
)

// defaultPolicy allows what `blindpost aws` does, and what CloudFormation does on its behalf, for a stack called Blindpost.
// It also allows the operator's steps with the AWS CLI, in the statements of [operatorStatements].
//
//go:embed policy.json
var defaultPolicy string

// maxNamePrefix is how much of a stack's name is sure to survive in the names of its resources. CloudFormation shortens
// it to fit the 64 characters of a role's or function's name.
const maxNamePrefix = 20

func policyFor(stack string) string {
	stack = cmp.Or(stack, settings.StackName.Default)
	prefix := stack + "-"
	if len(stack) > maxNamePrefix {
		prefix = stack[:maxNamePrefix]
	}
	return strings.NewReplacer("stack/Blindpost/", "stack/"+stack+"/", "Blindpost-", prefix).Replace(defaultPolicy)
}

type statement struct {
	Sid              string
	Action, Resource []string
}

func statementsFor(stack string) ([]statement, error) {
	var policy struct{ Statement []statement }
	err := json.Unmarshal([]byte(policyFor(stack)), &policy)
	return policy.Statement, err
}

// operatorStatements are the statements that no deployment needs, so a deployer who lacks them gets no warning.
var operatorStatements = []string{"DeadLetters", "ReadAlarms", "RestartSchedule", "StopFunctions"}

// simulationLimit keeps a slow IAM from holding up the plan.
const simulationLimit = 20 * time.Second

// missingPermissions asks IAM's simulator which actions of the policy the caller lacks. The answer is only a warning:
// the simulator needs a permission itself, and does not know the conditions of a real request.
func (t *target) missingPermissions(ctx context.Context, v settings.Values) (missing []string) {
	ctx, cancel := context.WithTimeout(ctx, simulationLimit)
	defer cancel()
	client := iam.NewFromConfig(t.login.Config)
	principal, ok := policySource(ctx, client, t.login.Principal)
	statements, err := statementsFor(t.name)
	if !ok || err != nil {
		return nil
	}
	mails := v.IsSet(settings.BudgetEmail)
	unneeded := map[string]bool{"Budget": !mails, "BrakeMail": !mails || !settings.Brake.Of(v)}
	for _, s := range statements {
		if unneeded[s.Sid] || slices.Contains(operatorStatements, s.Sid) {
			continue
		}
		out, err := client.SimulatePrincipalPolicy(ctx, &iam.SimulatePrincipalPolicyInput{
			PolicySourceArn: aws.String(principal.String()),
			ActionNames:     slices.DeleteFunc(s.Action, func(action string) bool { return strings.Contains(action, "*") }),
			ResourceArns:    []string{t.example(s.Resource[0], principal.Partition)},
			ContextEntries: []types.ContextEntry{{
				ContextKeyName: aws.String("aws:RequestedRegion"), ContextKeyType: types.ContextKeyTypeEnumString, ContextKeyValues: []string{t.region},
			}},
		})
		if err != nil {
			break
		}
		for _, result := range out.EvaluationResults {
			if detail := result.OrganizationsDecisionDetail; detail != nil && !detail.AllowedByOrganizations {
				continue // our policy cannot help against a service control policy
			}
			if result.EvalDecision != types.PolicyEvaluationDecisionTypeAllowed && len(result.MissingContextValues) == 0 {
				missing = append(missing, aws.ToString(result.EvalActionName))
			}
		}
	}
	slices.Sort(missing)
	return slices.Compact(missing)
}

// policySource is the user or role whose policies apply to a caller. The root user has none.
func policySource(ctx context.Context, client *iam.Client, caller string) (arn.ARN, bool) {
	principal, err := arn.Parse(caller)
	if err != nil {
		return principal, false
	}
	session, assumed := strings.CutPrefix(principal.Resource, "assumed-role/")
	if !assumed {
		return principal, strings.HasPrefix(principal.Resource, "user/")
	}
	name, _, _ := strings.Cut(session, "/")
	out, err := client.GetRole(ctx, &iam.GetRoleInput{RoleName: &name}) // the session's ARN lacks the role's path
	if err != nil {
		return principal, false
	}
	principal, err = arn.Parse(aws.ToString(out.Role.Arn))
	return principal, err == nil
}

// example turns a pattern of the policy into the ARN of a resource that the stack could have.
func (t *target) example(pattern, partition string) string {
	a, err := arn.Parse(pattern)
	if err != nil {
		return pattern
	}
	a.Partition = partition
	a.Region = strings.Replace(a.Region, "*", t.region, 1)
	a.AccountID = strings.Replace(a.AccountID, "*", t.account, 1)
	a.Resource = strings.ReplaceAll(a.Resource, "*", "example")
	if a.Service == "s3" {
		a.Resource = t.bucket()
	}
	return a.String()
}
