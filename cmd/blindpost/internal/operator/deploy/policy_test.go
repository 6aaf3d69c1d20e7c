//go:build !noaws

package deploy

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"testing"

	"blindpost/internal/aws/awsstack"
)

// The emulator's CloudFormation does not act with the caller's permissions, so this ties the policy to the template.
func TestPolicyCoversEachResourceType(t *testing.T) {
	apis := "apigateway:POST apigateway:PATCH apigateway:DELETE"
	needs := map[string]string{
		"AWS::ApiGateway::Account":        "apigateway:PATCH iam:PassRole",
		"AWS::ApiGatewayV2::Api":          apis,
		"AWS::ApiGatewayV2::Integration":  apis,
		"AWS::ApiGatewayV2::Route":        apis,
		"AWS::ApiGatewayV2::Stage":        apis + " logs:CreateLogDelivery",
		"AWS::Budgets::Budget":            "budgets:ModifyBudget",
		"AWS::DynamoDB::Table":            "dynamodb:CreateTable dynamodb:UpdateTimeToLive dynamodb:UpdateContinuousBackups dynamodb:DeleteTable",
		"AWS::Events::Rule":               "events:PutRule events:PutTargets events:RemoveTargets events:DeleteRule",
		"AWS::IAM::Role":                  "iam:CreateRole iam:PutRolePolicy iam:DeleteRolePolicy iam:DeleteRole",
		"AWS::Lambda::EventInvokeConfig":  "lambda:PutFunctionEventInvokeConfig lambda:DeleteFunctionEventInvokeConfig",
		"AWS::Lambda::EventSourceMapping": "lambda:CreateEventSourceMapping lambda:DeleteEventSourceMapping",
		"AWS::Lambda::Function":           "lambda:CreateFunction lambda:UpdateFunctionCode lambda:DeleteFunction s3:GetObject iam:PassRole",
		"AWS::Lambda::Permission":         "lambda:AddPermission lambda:RemovePermission",
		"AWS::Logs::LogGroup":             "logs:CreateLogGroup logs:PutRetentionPolicy logs:DeleteLogGroup",
		"AWS::SNS::Subscription":          "sns:Subscribe sns:Unsubscribe",
		"AWS::SNS::Topic":                 "sns:CreateTopic sns:DeleteTopic",
		"AWS::SQS::Queue":                 "sqs:CreateQueue sqs:DeleteQueue",
		"AWS::SQS::QueuePolicy":           "sqs:SetQueueAttributes",
	}
	statements, err := statementsFor("Blindpost")
	if err != nil {
		t.Fatal(err)
	}
	v, err := Options{BudgetEmail: "a@example.org"}.applyTo(nil)
	if err != nil {
		t.Fatal(err)
	}
	text, err := awsstack.Render(v, awsstack.Code{}, awsstack.Target{Region: "us-east-1"})
	if err != nil {
		t.Fatal(err)
	}
	var template struct {
		Resources map[string]struct{ Type string }
	}
	if err := json.Unmarshal([]byte(text), &template); err != nil {
		t.Fatal(err)
	}
	for _, r := range template.Resources {
		if needs[r.Type] == "" {
			t.Errorf("add what %s needs to policy.json and to this test", r.Type)
		}
		for action := range strings.FieldsSeq(needs[r.Type]) {
			if !slices.ContainsFunc(statements, func(s statement) bool { return slices.Contains(s.Action, action) }) {
				t.Errorf("the policy does not cover %s, which needs %s", r.Type, action)
			}
		}
	}
}

// allows reports whether a statement allows an action on a resource. A * of IAM matches any text.
func (s statement) allows(action, resource string) bool {
	matches := func(patterns []string, text string) bool {
		return slices.ContainsFunc(patterns, func(pattern string) bool {
			return regexp.MustCompile("^" + strings.ReplaceAll(regexp.QuoteMeta(pattern), `\*`, ".*") + "$").MatchString(text)
		})
	}
	return matches(s.Action, action) && matches(s.Resource, resource)
}

// make test-deploy only starts a redrive. Its actions are those of "Configuring queue permissions for dead-letter queue redrive" in
// the developer guide of SQS.
func TestPolicyAllowsTheOperatorsSteps(t *testing.T) {
	const (
		queue    = "arn:aws:sqs:eu-central-1:123456789012:"
		function = "arn:aws:lambda:eu-central-1:123456789012:function:"
		redrive  = "sqs:StartMessageMoveTask sqs:ReceiveMessage sqs:DeleteMessage sqs:GetQueueAttributes sqs:ListDeadLetterSourceQueues " +
			"sqs:ListMessageMoveTasks sqs:CancelMessageMoveTask"
		stop = "lambda:PutFunctionConcurrency lambda:DeleteFunctionConcurrency"
	)
	statements, err := statementsFor("Relay")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		actions, resource string
		want              bool
	}{
		{"cloudformation:DescribeStacks cloudformation:ListStackResources", "arn:aws:cloudformation:eu-central-1:123456789012:stack/Relay/1", true},
		{"sqs:PurgeQueue " + redrive, queue + "Relay-IngressDeadLettersF45F6BD4-a1B2c3D4e5F6.fifo", true},
		{"sqs:PurgeQueue " + redrive, queue + "Relay-JobsDeadLetters0A1B2C3D-a1B2c3D4e5F6", true},
		{"sqs:SendMessage", queue + "Relay-Ingress0A1B2C3D-a1B2c3D4e5F6.fifo", true},
		{"sqs:SendMessage", queue + "Relay-Jobs0A1B2C3D-a1B2c3D4e5F6", true},
		{"lambda:GetAccountSettings", "*", true},
		{"cloudwatch:DescribeAlarms", "*", true},
		{"sns:GetTopicAttributes", "arn:aws:sns:eu-central-1:123456789012:on-call", true},
		{stop, function + "Relay-Sweeper-a1B2c3D4e5F6", true},
		{"events:EnableRule", "arn:aws:events:eu-central-1:123456789012:rule/Relay-Schedule0A1B2C3D-a1B2c3D4e5F6", true},
		{"sqs:PurgeQueue sqs:ReceiveMessage sqs:DeleteMessage", queue + "Relay-Ingress0A1B2C3D-a1B2c3D4e5F6.fifo", false},
		{"sqs:PurgeQueue " + redrive, queue + "Shop-OrdersDeadLetters-a1B2c3D4e5F6", false},
		{stop, function + "Shop-Checkout-a1B2c3D4e5F6", false},
	} {
		for action := range strings.FieldsSeq(c.actions) {
			got := slices.ContainsFunc(statements, func(s statement) bool { return s.allows(action, c.resource) })
			if got != c.want {
				t.Errorf("the policy allows %s on %s: %v, want %v", action, c.resource, got, c.want)
			}
		}
	}
}

// Only `aws verify` reads alarms, and only on a stack of the CDK, so a deployer under an older policy must get no warning.
func TestReadingAlarmsIsNoNeedOfADeployment(t *testing.T) {
	statements, err := statementsFor("Relay")
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range statements {
		if s.allows("cloudwatch:DescribeAlarms", "*") && !slices.Contains(operatorStatements, s.Sid) {
			t.Errorf("the statement %s is checked before a deployment, want it among operatorStatements", s.Sid)
		}
	}
}

func TestPolicyWithoutANameIsThatOfTheDefaultStack(t *testing.T) {
	if policyFor("") != defaultPolicy {
		t.Error("the policy names other resources than the other operations use")
	}
}

func TestPolicyOfALongName(t *testing.T) {
	name := "Relay-" + strings.Repeat("x", 122)
	policy := policyFor(name)
	if !strings.Contains(policy, "stack/"+name+"/*") || !strings.Contains(policy, "role/"+name[:maxNamePrefix]+"*") || strings.Contains(policy, "Blindpost") {
		t.Errorf("policyFor = %s, want the full stack name, a shortened role prefix and no default name", policy)
	}
	if size := len(strings.Join(strings.Fields(policy), "")); size > 6144 {
		t.Errorf("the policy has %d characters, want at most IAM's limit of 6144", size)
	}
}
