//go:build cdk

package relaystack

import (
	"strings"

	"github.com/aws/aws-cdk-go/awscdk/v2/awsiam"
	"github.com/aws/aws-cdk-go/awscdk/v2/awslogs"

	"blindpost/internal/aws/stackspec"
	declared "blindpost/shared/settings"
)

// permission allows actions on ARNs.
type permission struct {
	actions   []string
	resources []string
}

// permissions turns the grants of a function into statements. It leaves out those for parts that this stack lacks.
func (r *relayStack) permissions(name string, log awslogs.LogGroup) []permission {
	arns := r.resourceARNs(log)
	var all []permission
	for _, grant := range stackspec.Grants(name, r.jobsQueue()) {
		p := permission{actions: grant.Actions}
		for _, resource := range grant.Resources {
			p.resources = append(p.resources, arns[resource]...)
		}
		if len(p.resources) > 0 {
			all = append(all, p)
		}
	}
	return all
}

func (r *relayStack) resourceARNs(log awslogs.LogGroup) map[stackspec.Resource][]string {
	arns := map[stackspec.Resource][]string{stackspec.PushSecrets: r.pushSecrets()}
	add := func(resource stackspec.Resource, arn string) { arns[resource] = append(arns[resource], arn) }
	add(stackspec.Table, *r.table.TableArn())
	add(stackspec.IngressQueue, *r.queues.ingress.QueueArn())
	add(stackspec.OwnLog, *log.LogGroupArn())
	for _, path := range []stackspec.Resource{stackspec.PostConnections, stackspec.DeleteConnections, stackspec.GetConnections} {
		add(path, r.arn("execute-api", *r.api.ApiId()+"/"+stageName+"/"+string(path)))
	}
	if r.jobsQueue() {
		add(stackspec.JobsQueue, *r.queues.jobs.QueueArn())
	}
	if r.origin != nil {
		add(stackspec.OriginSecret, *r.origin.SecretArn())
	}
	if r.frontSecret != nil {
		add(stackspec.FrontSecret, *r.frontSecret.SecretArn())
	}
	if secret := declared.AelosSecretARN.Of(r.Values); secret != "" {
		add(stackspec.AelosSecret, secret)
	}
	for _, app := range []string{declared.SNSIOS.Of(r.Values), declared.SNSAndroid.Of(r.Values)} {
		if app != "" {
			add(stackspec.PushApplications, app)
			add(stackspec.PushEndpoints, strings.Replace(app, ":app/", ":endpoint/", 1)+"/*")
		}
	}
	return arns
}

// newRole creates a function's role with an inline policy, so that the policy exists before the
// role is used and the CDK attaches nothing later.
func (r *relayStack) newRole(name, id string, log awslogs.LogGroup) awsiam.Role {
	p := r.permissions(name, log)
	if name == "sweeper" {
		p = append(p, r.brakePermissions()...)
	}
	policy := document(p)
	if stackspec.IsDeniedPushKey(name) {
		policy.AddStatements(r.denyPushKey([]string{"dynamodb:*"}))
	}
	return awsiam.NewRole(r.Stack, str(id+"Role"), &awsiam.RoleProps{
		Description:    str("Blindpost: " + describe(name)),
		AssumedBy:      awsiam.NewServicePrincipal(str("lambda.amazonaws.com"), nil),
		InlinePolicies: &map[string]awsiam.PolicyDocument{"permissions": policy},
	})
}

func document(permissions []permission) awsiam.PolicyDocument {
	var statements []awsiam.PolicyStatement
	for _, p := range permissions {
		statements = append(statements, awsiam.NewPolicyStatement(&awsiam.PolicyStatementProps{
			Actions:   strs(p.actions),
			Resources: strs(p.resources),
		}))
	}
	return awsiam.NewPolicyDocument(&awsiam.PolicyDocumentProps{Statements: &statements})
}

func strs(in []string) *[]*string {
	out := make([]*string, len(in))
	for i := range in {
		out[i] = &in[i]
	}
	return &out
}
