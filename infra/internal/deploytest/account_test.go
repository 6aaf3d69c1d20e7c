//go:build others && linux

package deploytest

import (
	"encoding/json"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"blindpost/internal/test/harness"
	"blindpost/shared/relay/limit"
	relaytable "blindpost/shared/table"
	"blindpost/shared/table/dynamo"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/apigateway"
	gatewaytypes "github.com/aws/aws-sdk-go-v2/service/apigateway/types"
	"github.com/aws/aws-sdk-go-v2/service/budgets"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation"
	stacktypes "github.com/aws/aws-sdk-go-v2/service/cloudformation/types"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch"
	watchtypes "github.com/aws/aws-sdk-go-v2/service/cloudwatch/types"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	tabletypes "github.com/aws/aws-sdk-go-v2/service/dynamodb/types"
	"github.com/aws/aws-sdk-go-v2/service/eventbridge"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/lambda"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"blindpost/internal/aws/awsstack"
	"blindpost/internal/aws/stack"
)

// These helpers inspect and change the emulated AWS account. The "brake" is the spending brake, which counts the day's
// requests in CloudWatch and blocks traffic above an allowance.

// newUser makes a user who has only this policy.
func (e *emulator) newUser(t *testing.T, name, policy string) aws.Credentials {
	t.Helper()
	client := iam.NewFromConfig(e.config)
	_, err := client.CreateUser(t.Context(), &iam.CreateUserInput{UserName: &name})
	must(t, err)
	created, err := client.CreatePolicy(t.Context(), &iam.CreatePolicyInput{PolicyName: &name, PolicyDocument: &policy})
	must(t, err)
	_, err = client.AttachUserPolicy(t.Context(), &iam.AttachUserPolicyInput{UserName: &name, PolicyArn: created.Policy.Arn})
	must(t, err)
	key, err := client.CreateAccessKey(t.Context(), &iam.CreateAccessKeyInput{UserName: &name})
	must(t, err)
	return aws.Credentials{AccessKeyID: *key.AccessKey.AccessKeyId, SecretAccessKey: *key.AccessKey.SecretAccessKey}
}

// setLoggingRole gives the region a logging role of somebody else's.
func (e *emulator) setLoggingRole(t *testing.T) string {
	t.Helper()
	const trust = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"Service":"apigateway.amazonaws.com"},"Action":"sts:AssumeRole"}]}`
	name := "Logging-" + e.config.Region // roles belong to the whole account
	role, err := iam.NewFromConfig(e.config).CreateRole(t.Context(), &iam.CreateRoleInput{RoleName: &name, AssumeRolePolicyDocument: aws.String(trust)})
	must(t, err)
	_, err = apigateway.NewFromConfig(e.config).UpdateAccount(t.Context(), &apigateway.UpdateAccountInput{
		PatchOperations: []gatewaytypes.PatchOperation{{Op: gatewaytypes.OpReplace, Path: aws.String("/cloudwatchRoleArn"), Value: role.Role.Arn}},
	})
	must(t, err)
	return *role.Role.Arn
}

func (e *emulator) loggingRole(t *testing.T) string {
	t.Helper()
	role, err := awsstack.LoggingRole(t.Context(), e.config)
	must(t, err)
	return role
}

// budget describes the budget that the command has made, as "AMOUNT ADDRESS...", or is "".
func (e *emulator) budget(t *testing.T, stack string) string {
	t.Helper()
	client := budgets.NewFromConfig(e.config)
	name := stack + "-" + e.config.Region + "-blindpost"
	out, err := client.DescribeBudget(t.Context(), &budgets.DescribeBudgetInput{AccountId: aws.String(account), BudgetName: &name})
	if awsstack.HasCode(err, "NotFoundException") {
		return ""
	}
	must(t, err)
	text := strings.TrimSuffix(*out.Budget.BudgetLimit.Amount, ".0")
	notifications, err := client.DescribeNotificationsForBudget(t.Context(), &budgets.DescribeNotificationsForBudgetInput{AccountId: aws.String(account), BudgetName: &name})
	must(t, err)
	for _, n := range notifications.Notifications {
		subscribers, err := client.DescribeSubscribersForNotification(t.Context(), &budgets.DescribeSubscribersForNotificationInput{
			AccountId: aws.String(account), BudgetName: &name, Notification: &n,
		})
		must(t, err)
		for _, s := range subscribers.Subscribers {
			text += " " + *s.Address
		}
	}
	return text
}

// recordVersion makes a stack look as if this version had deployed it.
func (e *emulator) recordVersion(t *testing.T, name, version string) {
	t.Helper()
	stacks := cloudformation.NewFromConfig(e.config)
	out, err := stacks.GetTemplate(t.Context(), &cloudformation.GetTemplateInput{StackName: &name})
	must(t, err)
	var template map[string]any
	must(t, json.Unmarshal([]byte(*out.TemplateBody), &template))
	record := awsstack.RecordOf(*out.TemplateBody)
	record.Version = version
	record.Settings["of-the-future"] = "true"
	template["Metadata"] = object{awsstack.RecordKey: record}
	template["Resources"].(object)["Sweeper"].(object)["Properties"].(object)["Description"] = version
	_, err = stacks.UpdateStack(t.Context(), &cloudformation.UpdateStackInput{
		StackName: &name, TemplateBody: aws.String(encode(t, template)), Capabilities: []stacktypes.Capability{stacktypes.CapabilityCapabilityIam},
	})
	must(t, err)
	waiter := cloudformation.NewStackUpdateCompleteWaiter(stacks, func(o *cloudformation.StackUpdateCompleteWaiterOptions) {
		o.MinDelay = time.Second
		o.MaxDelay = time.Second
	})
	must(t, waiter.Wait(t.Context(), &cloudformation.DescribeStacksInput{StackName: &name}, waitTimeout))
}

// countFlood has CloudWatch report so many requests to an API for today. It first waits out midnight, at which the brake starts anew.
func (e *emulator) countFlood(t *testing.T, apiURL, metric string, requests float64) {
	t.Helper()
	if midnight := time.Now().Round(24 * time.Hour); time.Until(midnight) < 4*time.Minute {
		time.Sleep(time.Until(midnight.Add(3 * time.Minute)))
	}
	u, err := url.Parse(apiURL)
	must(t, err)
	api, _, _ := strings.Cut(u.Host, ".")
	_, err = cloudwatch.NewFromConfig(e.config).PutMetricData(t.Context(), &cloudwatch.PutMetricDataInput{
		Namespace: aws.String("AWS/ApiGateway"),
		MetricData: []watchtypes.MetricDatum{{
			MetricName: &metric, Value: &requests, Timestamp: aws.Time(time.Now().Add(-2 * time.Minute)),
			Dimensions: []watchtypes.Dimension{{Name: aws.String("ApiId"), Value: &api}},
		}},
	})
	must(t, err)
}

var brakeKey = map[string]tabletypes.AttributeValue{
	"pk": &tabletypes.AttributeValueMemberS{Value: "heartbeat"},
	"sk": &tabletypes.AttributeValueMemberS{Value: "brake"},
}

// makeCountDue spares the test the minutes that the brake waits between two counts.
func (e *emulator) makeCountDue(t *testing.T, table string) {
	t.Helper()
	e.removeBrakeTime(t, table, "counted")
}

// listOffender stores the list that the functions write when they shut a peer out.
func (e *emulator) listOffender(t *testing.T, table, id string) {
	t.Helper()
	list, err := json.Marshal([]limit.Offender{{Group: id, At: time.Now(), Until: time.Now().Add(time.Minute), Offences: 1}})
	must(t, err)
	_, err = dynamo.New(dynamodb.NewFromConfig(e.config), dynamo.Options{Table: table, Now: time.Now}).Write(t.Context(), relaytable.Op{
		Action: relaytable.Put, Key: relaytable.Key{Partition: "heartbeat", Sort: "offenders"}, Set: relaytable.Attrs{"j": relaytable.String(string(list))},
	})
	must(t, err)
}

// removeBrakeTime ends the brake's pause that began at the time in an attribute of its item.
func (e *emulator) removeBrakeTime(t *testing.T, table, attribute string) {
	t.Helper()
	_, err := dynamodb.NewFromConfig(e.config).UpdateItem(t.Context(), &dynamodb.UpdateItemInput{
		TableName:           &table,
		Key:                 brakeKey,
		UpdateExpression:    aws.String("REMOVE " + attribute),
		ConditionExpression: aws.String("attribute_exists(" + attribute + ")"),
	})
	must(t, err)
}

// resource returns the name in AWS of a stack's resource.
func (e *emulator) resource(t *testing.T, stackName, name string) *string {
	t.Helper()
	d := stack.New(stack.NewClients(e.config), stackName)
	_, err := d.Variables(t.Context())
	must(t, err)
	return aws.String(d.Resource(name))
}

// stopSchedule disables the sweeper's schedule until the returned function is called.
func (e *emulator) stopSchedule(t *testing.T, name string) (restart func()) {
	t.Helper()
	client := eventbridge.NewFromConfig(e.config)
	rule := e.resource(t, name, "Schedule")
	_, err := client.DisableRule(t.Context(), &eventbridge.DisableRuleInput{Name: rule})
	must(t, err)
	return func() {
		_, err := client.EnableRule(t.Context(), &eventbridge.EnableRuleInput{Name: rule})
		must(t, err)
	}
}

// sweep runs the sweeper as its schedule does.
func (e *emulator) sweep(t *testing.T, name string) {
	t.Helper()
	if failure := e.trySweep(t, name); failure != "" {
		t.Fatalf("the sweeper has failed: %s", failure)
	}
}

// trySweep is sweep for a sweeper that may fail.
func (e *emulator) trySweep(t *testing.T, name string) (failure string) {
	t.Helper()
	event, err := os.ReadFile(root + "/functions/sweeper/testdata/schedule.json")
	must(t, err)
	out, err := lambda.NewFromConfig(e.config).Invoke(t.Context(), &lambda.InvokeInput{FunctionName: e.resource(t, name, "Sweeper"), Payload: event})
	must(t, err)
	if out.FunctionError != nil {
		return string(out.Payload)
	}
	return ""
}

// deny denies an action on a resource to a role of a stack until the returned function is called.
func (e *emulator) deny(t *testing.T, stackName, role, action, resource string) (allow func()) {
	t.Helper()
	client := iam.NewFromConfig(e.config)
	name := e.resource(t, stackName, role)
	policy := encode(t, object{"Version": "2012-10-17", "Statement": []object{{"Effect": "Deny", "Action": action, "Resource": resource}}})
	_, err := client.PutRolePolicy(t.Context(), &iam.PutRolePolicyInput{RoleName: name, PolicyName: aws.String("deny"), PolicyDocument: &policy})
	must(t, err)
	return func() {
		_, err := client.DeleteRolePolicy(t.Context(), &iam.DeleteRolePolicyInput{RoleName: name, PolicyName: aws.String("deny")})
		must(t, err)
	}
}

// wantOnlyKnown checks that the relay knows no agent, device or admission but these.
func (e *emulator) wantOnlyKnown(t *testing.T, table string, ids ...string) {
	t.Helper()
	out, err := dynamodb.NewFromConfig(e.config).Scan(t.Context(), &dynamodb.ScanInput{TableName: &table})
	must(t, err)
	for _, item := range out.Items {
		key := item["pk"].(*tabletypes.AttributeValueMemberS).Value + " " + item["sk"].(*tabletypes.AttributeValueMemberS).Value
		isTimer := strings.HasPrefix(key, "due ") // the sweeper deletes it when it is due
		isExpiringCounter := strings.HasPrefix(key, "ip/agentknock/") && item["ttl"] != nil
		isRoster := strings.HasPrefix(key, "heartbeat listed/") // the copy of the setting admitted, which admits nobody
		isBookkeeping := isTimer || isExpiringCounter || isRoster
		if id := agentID.FindString(key); id != "" && !slices.Contains(ids, id) && !isBookkeeping {
			t.Errorf("the table still has the item %s", key)
		}
	}
}

var agentID = regexp.MustCompile(`skald/[0-9a-f]{64}|agentknock/[0-9A-Z]{26}`)

func (e *emulator) hasTable(t *testing.T, name string) bool {
	t.Helper()
	_, err := dynamodb.NewFromConfig(e.config).DescribeTable(t.Context(), &dynamodb.DescribeTableInput{TableName: &name})
	if err != nil && !strings.Contains(err.Error(), "ResourceNotFoundException") {
		t.Fatal(err)
	}
	return err == nil
}

// wantBucketGone checks that no bucket is left which destroy has named.
func (e *emulator) wantBucketGone(t *testing.T, destroy *harness.Process) {
	t.Helper()
	destroy.Shows("the bucket blindpost-")
	out, err := s3.NewFromConfig(e.config).ListBuckets(t.Context(), &s3.ListBucketsInput{})
	must(t, err)
	for _, b := range out.Buckets {
		if strings.Contains(destroy.Output.String(), aws.ToString(b.Name)) {
			t.Errorf("the bucket %s is still there", aws.ToString(b.Name))
		}
	}
}
