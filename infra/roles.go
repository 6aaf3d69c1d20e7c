//go:build cdk

package main

import (
	"slices"
	"strings"

	"github.com/aws/aws-cdk-go/awscdk/v2/awsiam"
	"github.com/aws/aws-cdk-go/awscdk/v2/awslogs"

	declared "blindpost/shared/settings"
)

// permission allows actions on resources. They are written out, because the
// grant methods of the CDK give more than is needed.
type permission struct {
	actions   []string
	resources []string
}

var (
	tableRead  = []string{"dynamodb:GetItem", "dynamodb:Query"}
	tableWrite = []string{"dynamodb:PutItem", "dynamodb:UpdateItem", "dynamodb:DeleteItem", "dynamodb:ConditionCheckItem"}
	// receive is what Lambda needs to read a queue on behalf of a function.
	receive = []string{"sqs:ReceiveMessage", "sqs:DeleteMessage", "sqs:ChangeMessageVisibility", "sqs:GetQueueAttributes"}
)

// permissions is what one function may do, beyond writing its own log and pushing.
func (r *relayStack) permissions(name string) []permission {
	table := *r.table.TableArn()
	ingress := *r.queues.ingress.QueueArn()
	queues := []string{ingress}
	if r.jobsQueue() {
		queues = append(queues, *r.queues.jobs.QueueArn())
	}
	all := append(append([]string{}, tableRead...), tableWrite...)
	switch name {
	case "connect":
		// Agentknock authenticates with a header of the upgrade. This function also handles a
		// device's claim, its deletion and the replacement of its connection.
		p := []permission{
			{all, []string{table}},
			{[]string{"execute-api:ManageConnections"}, r.connections("DELETE")},
			{[]string{"sqs:SendMessage"}, queues},
		}
		if r.origin != nil {
			p = append(p, permission{[]string{"secretsmanager:GetSecretValue"}, []string{*r.origin.SecretArn()}})
		}
		return append(p, r.frontPermissions()...)
	case "message":
		p := []permission{
			{all, []string{table}},
			// GET checks whether a connection is still open before the relay gives it up: an
			// Agentknock client's older connection, or a surplus Aelos viewer.
			{[]string{"execute-api:ManageConnections"}, r.connections("POST", "DELETE", "GET")},
			{receive, []string{ingress}},
			{[]string{"sqs:SendMessage"}, queues},
		}
		if s := declared.AelosSecretARN.Of(r.Values); s != "" {
			// An Aelos peer sends its token in the first frame.
			p = append(p, permission{[]string{"secretsmanager:GetSecretValue"}, []string{s}})
		}
		return append(p, r.frontPermissions()...)
	case "disconnect":
		return []permission{{[]string{"sqs:SendMessage"}, []string{ingress}}}
	default: // sweeper
		p := []permission{
			{all, []string{table}},
			{[]string{"execute-api:ManageConnections"}, r.connections("POST", "DELETE", "GET")},
			{[]string{"sqs:SendMessage"}, queues},
		}
		if r.jobsQueue() {
			p = append(p, permission{receive, []string{*r.queues.jobs.QueueArn()}})
		}
		return append(p, r.frontPermissions()...)
	}
}

// frontPermissions let a function post to the connections of binary fronts.
func (r *relayStack) frontPermissions() []permission {
	if r.frontSecret == nil {
		return nil
	}
	return []permission{{[]string{"secretsmanager:GetSecretValue"}, []string{*r.frontSecret.SecretArn()}}}
}

// pushPermissions allow pushing through the SNS platform applications, and reading the credentials
// for direct pushes.
func (r *relayStack) pushPermissions() []permission {
	var all []permission
	if secrets := r.pushSecrets(); len(secrets) > 0 {
		all = append(all, permission{[]string{"secretsmanager:GetSecretValue"}, secrets})
	}
	var apps, endpoints []string
	for _, app := range []string{declared.SNSIOS.Of(r.Values), declared.SNSAndroid.Of(r.Values)} {
		if app != "" {
			apps = append(apps, app)
			endpoints = append(endpoints, strings.Replace(app, ":app/", ":endpoint/", 1)+"/*")
		}
	}
	if apps == nil {
		return all
	}
	return append(all,
		permission{[]string{"sns:CreatePlatformEndpoint"}, apps},
		// IAM has no resource type for an endpoint. By several reports SNS authorizes these
		// against the application's ARN; AWS does not document it, so both are granted.
		permission{[]string{"sns:Publish", "sns:GetEndpointAttributes", "sns:SetEndpointAttributes", "sns:DeleteEndpoint"}, slices.Concat(apps, endpoints)},
	)
}

// connections are the ARNs of all connections of the API, for these methods.
func (r *relayStack) connections(methods ...string) []string {
	var arns []string
	for _, m := range methods {
		arns = append(arns, r.arn("execute-api", *r.api.ApiId()+"/"+stageName+"/"+m+"/@connections/*"))
	}
	return arns
}

// newRole creates a function's role with an inline policy, so that the policy exists before the
// role is used and the CDK attaches nothing later.
func (r *relayStack) newRole(name, id string, log awslogs.LogGroup) awsiam.Role {
	p := append(r.permissions(name), permission{
		[]string{"logs:CreateLogStream", "logs:PutLogEvents"}, []string{*log.LogGroupArn()},
	})
	if name == r.pusher() {
		p = append(p, r.pushPermissions()...)
	}
	if name == "sweeper" {
		p = append(p, r.brakePermissions()...)
	}
	return awsiam.NewRole(r.Stack, str(id+"Role"), &awsiam.RoleProps{
		Description:    str("Blindpost: functions/" + name),
		AssumedBy:      awsiam.NewServicePrincipal(str("lambda.amazonaws.com"), nil),
		InlinePolicies: &map[string]awsiam.PolicyDocument{"permissions": document(p)},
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
