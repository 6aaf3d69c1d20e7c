package stack

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/cloudformation"
	cfn "github.com/aws/aws-sdk-go-v2/service/cloudformation/types"
	"github.com/aws/aws-sdk-go-v2/service/cloudwatch"
	cw "github.com/aws/aws-sdk-go-v2/service/cloudwatch/types"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	ddb "github.com/aws/aws-sdk-go-v2/service/dynamodb/types"
	"github.com/aws/aws-sdk-go-v2/service/lambda"
	lmb "github.com/aws/aws-sdk-go-v2/service/lambda/types"
	"github.com/aws/aws-sdk-go-v2/service/sns"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/smithy-go"
)

// account is a mock of the AWS APIs, which starts out with a healthy deployment.
type account struct {
	err              error // of DescribeStacks
	listErr          error
	functionErr      error
	status           cfn.StackStatus
	created, updated *time.Time
	outputs          map[string]string
	resources        map[string][2]string // kind and id by name in the template
	table            ddb.TableDescription
	ttl              ddb.TimeToLiveStatus
	queues           map[string]map[string]string // attributes by URL
	functions        map[string]*lambda.GetFunctionConfigurationOutput
	sources          map[string][]lmb.EventSourceMappingConfiguration
	limit            int32
	alarms           map[string]cw.MetricAlarm
	topic            map[string]string
}

const topicARN = "arn:aws:sns:eu-central-1:123456789012:topic"

func healthy() *account {
	a := &account{
		status:    cfn.StackStatusCreateComplete,
		outputs:   map[string]string{"BinaryUrl": "wss://frames.example.org"},
		resources: map[string][2]string{"Protect": {"Custom::AWS", "x"}, "AlarmTopic0A1B2C3D": {"AWS::SNS::Topic", topicARN}},
		table:     ddb.TableDescription{TableStatus: ddb.TableStatusActive, DeletionProtectionEnabled: new(true)}, ttl: ddb.TimeToLiveStatusEnabled,
		queues: map[string]map[string]string{}, functions: map[string]*lambda.GetFunctionConfigurationOutput{}, sources: map[string][]lmb.EventSourceMappingConfiguration{},
		limit: 1000, alarms: map[string]cw.MetricAlarm{},
		topic: map[string]string{"SubscriptionsConfirmed": "1", "Policy": `{"Statement":[{"Effect":"Deny","Principal":"*","Action":"sns:Publish"},{"Effect":"Allow","Principal":{"Service":"cloudwatch.amazonaws.com"},"Action":"sns:Publish"}]}`},
	}
	for _, o := range Needed {
		a.outputs[o] = "https://" + o
	}
	a.outputs["Url"] = "wss://relay.example.org"
	for _, f := range functions {
		a.resources[f+"0A1B2C3D"] = [2]string{"AWS::Lambda::Function", "Blindpost-" + f}
		a.functions["Blindpost-"+f] = &lambda.GetFunctionConfigurationOutput{State: lmb.StateActive, LastUpdateStatus: lmb.LastUpdateStatusSuccessful, Timeout: new(int32(60))}
	}
	for q, f := range queueConsumers {
		a.resources[q+"0A1B2C3D"] = [2]string{"AWS::SQS::Queue", "https://sqs/" + q}
		a.queues["https://sqs/"+q] = map[string]string{"VisibilityTimeout": "360", "ApproximateNumberOfMessages": "2", "QueueArn": "arn"}
		a.sources["Blindpost-"+f] = []lmb.EventSourceMappingConfiguration{{State: new("Enabled"), ScalingConfig: &lmb.ScalingConfig{MaximumConcurrency: new(int32(4))}}}
	}
	for _, q := range []string{"IngressDeadLettersUrl", "JobsDeadLettersUrl"} {
		a.outputs[q] = "https://" + q
		a.queues["https://"+q] = map[string]string{"ApproximateNumberOfMessages": "0"}
	}
	for _, n := range []string{"JobsOld", "IngressOld"} {
		a.resources[n+"0A1B2C3D"] = [2]string{"AWS::CloudWatch::Alarm", "Blindpost-" + n}
		a.alarms["Blindpost-"+n] = cw.MetricAlarm{AlarmName: new("Blindpost-" + n), StateValue: cw.StateValueOk, ActionsEnabled: new(true), AlarmActions: []string{topicARN}}
	}
	return a
}

// oneQueue removes the optional Jobs queue from the deployment.
func (a *account) oneQueue() {
	delete(a.resources, "Jobs0A1B2C3D")
	delete(a.outputs, "JobsDeadLettersUrl")
	delete(a.sources, "Blindpost-Sweeper")
}

func (a *account) DescribeStacks(_ context.Context, in *cloudformation.DescribeStacksInput, _ ...func(*cloudformation.Options)) (*cloudformation.DescribeStacksOutput, error) {
	if a.err != nil {
		return nil, a.err
	}
	s := cfn.Stack{StackStatus: a.status, CreationTime: a.created, LastUpdatedTime: a.updated}
	for k, v := range a.outputs {
		s.Outputs = append(s.Outputs, cfn.Output{OutputKey: &k, OutputValue: &v})
	}
	return &cloudformation.DescribeStacksOutput{Stacks: []cfn.Stack{s}}, nil
}

// ListStackResources has two pages.
func (a *account) ListStackResources(_ context.Context, in *cloudformation.ListStackResourcesInput, _ ...func(*cloudformation.Options)) (*cloudformation.ListStackResourcesOutput, error) {
	if a.listErr != nil {
		return nil, a.listErr
	}
	out := &cloudformation.ListStackResourcesOutput{}
	if in.NextToken == nil {
		out.NextToken = new("more")
	}
	for name, r := range a.resources {
		if strings.HasPrefix(name, "Ingress") == (in.NextToken == nil) {
			out.StackResourceSummaries = append(out.StackResourceSummaries, cfn.StackResourceSummary{LogicalResourceId: &name, ResourceType: &r[0], PhysicalResourceId: &r[1]})
		}
	}
	return out, nil
}

func (a *account) DescribeTable(context.Context, *dynamodb.DescribeTableInput, ...func(*dynamodb.Options)) (*dynamodb.DescribeTableOutput, error) {
	return &dynamodb.DescribeTableOutput{Table: &a.table}, nil
}

func (a *account) DescribeTimeToLive(context.Context, *dynamodb.DescribeTimeToLiveInput, ...func(*dynamodb.Options)) (*dynamodb.DescribeTimeToLiveOutput, error) {
	return &dynamodb.DescribeTimeToLiveOutput{TimeToLiveDescription: &ddb.TimeToLiveDescription{TimeToLiveStatus: a.ttl}}, nil
}

func (a *account) GetQueueAttributes(_ context.Context, in *sqs.GetQueueAttributesInput, _ ...func(*sqs.Options)) (*sqs.GetQueueAttributesOutput, error) {
	q, ok := a.queues[*in.QueueUrl]
	if !ok {
		return nil, &smithy.GenericAPIError{Code: "AWS.SimpleQueueService.NonExistentQueue", Message: "no " + *in.QueueUrl}
	}
	return &sqs.GetQueueAttributesOutput{Attributes: q}, nil
}

func (a *account) GetFunctionConfiguration(_ context.Context, in *lambda.GetFunctionConfigurationInput, _ ...func(*lambda.Options)) (*lambda.GetFunctionConfigurationOutput, error) {
	if a.functionErr != nil {
		return nil, a.functionErr
	}
	f, ok := a.functions[*in.FunctionName]
	if !ok {
		return nil, &smithy.GenericAPIError{Code: "ResourceNotFoundException", Message: "no " + *in.FunctionName}
	}
	return f, nil
}

func (a *account) ListEventSourceMappings(_ context.Context, in *lambda.ListEventSourceMappingsInput, _ ...func(*lambda.Options)) (*lambda.ListEventSourceMappingsOutput, error) {
	return &lambda.ListEventSourceMappingsOutput{EventSourceMappings: a.sources[*in.FunctionName]}, nil
}

func (a *account) GetAccountSettings(context.Context, *lambda.GetAccountSettingsInput, ...func(*lambda.Options)) (*lambda.GetAccountSettingsOutput, error) {
	return &lambda.GetAccountSettingsOutput{AccountLimit: &lmb.AccountLimit{ConcurrentExecutions: a.limit}}, nil
}

func (a *account) DescribeAlarms(_ context.Context, in *cloudwatch.DescribeAlarmsInput, _ ...func(*cloudwatch.Options)) (*cloudwatch.DescribeAlarmsOutput, error) {
	out := &cloudwatch.DescribeAlarmsOutput{}
	for _, n := range in.AlarmNames {
		out.MetricAlarms = append(out.MetricAlarms, a.alarms[n])
	}
	return out, nil
}

func (a *account) GetTopicAttributes(context.Context, *sns.GetTopicAttributesInput, ...func(*sns.Options)) (*sns.GetTopicAttributesOutput, error) {
	return &sns.GetTopicAttributesOutput{Attributes: a.topic}, nil
}

func (a *account) examine(t *testing.T) (*Deployment, map[string]Finding, bool) {
	t.Helper()
	d := New(Clients{a, a, a, a, a, a}, "Blindpost")
	found := map[string]Finding{}
	well := d.Examine(t.Context(), time.Second, func(f Finding) { found[f.Name] = f })
	if len(found) != 9 {
		t.Errorf("%d findings: %v, want 9", len(found), found)
	}
	for name, f := range found {
		if f.Status == 0 || f.Detail == "" || (f.Status == Failed) != (f.Advice != "") {
			t.Errorf("%s says %+v, want a status, a detail, and advice exactly if it failed", name, f)
		}
	}
	return d, found, well
}

func TestAllIsWell(t *testing.T) {
	d, found, well := healthy().examine(t)
	for name, f := range found {
		if f.Status != OK {
			t.Errorf("check %s = %+v, want OK", name, f)
		}
	}
	if got := strings.Join(d.Addresses(), " "); !well || got != "wss://relay.example.org wss://frames.example.org" || d.Output("TableName") == "" {
		t.Errorf("Examine = %v with addresses %s, want true, both addresses and a table name", well, got)
	}
}

// Each fault fails its own check and no other.
func TestWhatIsWrong(t *testing.T) {
	for _, c := range []struct {
		fault, where, says string
		plant              func(*account)
	}{
		{"another account", "stack", "ValidationError: Stack with id Blindpost does not exist", func(a *account) {
			a.err = fmt.Errorf("operation error: %w", &smithy.GenericAPIError{Code: "ValidationError", Message: "Stack with id Blindpost does not exist"})
		}},
		{"no network", "stack", "no such host", func(a *account) { a.err = errors.New("no such host") }},
		{"rolled back", "stack", "UPDATE_ROLLBACK_COMPLETE", func(a *account) { a.status = cfn.StackStatusUpdateRollbackComplete }},
		{"in the middle", "stack", "being changed", func(a *account) { a.status = cfn.StackStatusUpdateInProgress }},
		{"another stack", "outputs", "no CallbackUrl, TableName", func(a *account) { delete(a.outputs, "CallbackUrl"); delete(a.outputs, "TableName") }},
		{"a table without protection", "table", "can be deleted", func(a *account) { a.table.DeletionProtectionEnabled = nil }},
		{"a restored table without time to live", "table", "never deletes expired items", func(a *account) { a.ttl = ddb.TimeToLiveStatusDisabled }},
		{"a table that is being made", "table", "CREATING", func(a *account) { a.table.TableStatus = ddb.TableStatusCreating }},
		{"a function that could not be changed", "functions", "Sweeper is Active, its last change is Failed", func(a *account) {
			a.functions["Blindpost-Sweeper"].LastUpdateStatus = lmb.LastUpdateStatusFailed
		}},
		{"a function that is gone", "functions", "ResourceNotFoundException", func(a *account) { delete(a.functions, "Blindpost-Disconnect") }},
		{"a source that is off", "queues", "nobody reads Jobs", func(a *account) { a.sources["Blindpost-Sweeper"][0].State = new("Disabled") }},
		{"a source that is gone", "queues", "is missing", func(a *account) { delete(a.sources, "Blindpost-Message") }},
		{"a queue that hides too briefly", "queues", "Ingress hides a message for 60 s", func(a *account) { a.queues["https://sqs/Ingress"]["VisibilityTimeout"] = "60" }},
		{"too many jobs among the frames", "queues", "13000 jobs and frames", func(a *account) {
			a.oneQueue()
			a.queues["https://sqs/Ingress"]["ApproximateNumberOfMessagesNotVisible"] = "13000"
		}},
		{"frames that failed", "dead letters", "3 at https://IngressDeadLettersUrl", func(a *account) { a.queues["https://IngressDeadLettersUrl"]["ApproximateNumberOfMessages"] = "3" }},
		{"jobs that failed", "dead letters", "1 at https://JobsDeadLettersUrl", func(a *account) { a.queues["https://JobsDeadLettersUrl"]["ApproximateNumberOfMessages"] = "1" }},
		{"queues that take all of an account", "quota", "clients could not connect", func(a *account) { a.limit = 8 }},
		{"an alarm that is on", "alarms", "in alarm: Blindpost-JobsOld", func(a *account) {
			m := a.alarms["Blindpost-JobsOld"]
			m.StateValue = cw.StateValueAlarm
			a.alarms["Blindpost-JobsOld"] = m
		}},
		{"an alarm that is silenced", "alarms", "notifications are disabled: Blindpost-IngressOld", func(a *account) {
			m := a.alarms["Blindpost-IngressOld"]
			m.ActionsEnabled = new(false)
			a.alarms["Blindpost-IngressOld"] = m
		}},
		{"a topic with nothing but a Deny", "alarm topic", "may not publish", func(a *account) {
			a.topic["Policy"] = `{"Statement":[{"Effect":"Deny","Principal":{"Service":"cloudwatch.amazonaws.com"},"Action":"sns:Publish"}]}`
		}},
		{"a mail that nobody has confirmed", "alarm topic", "no confirmed subscription", func(a *account) { a.topic["SubscriptionsConfirmed"] = "0" }},
	} {
		t.Run(c.fault, func(t *testing.T) {
			a := healthy()
			c.plant(a)
			_, found, well := a.examine(t)
			if well {
				t.Error("Examine = true, want false")
			}
			for name, f := range found {
				if (f.Status == Failed) != (name == c.where) {
					t.Errorf("check %s = %+v, want only %s to fail", name, f, c.where)
				}
			}
			if !strings.Contains(found[c.where].Detail, c.says) {
				t.Errorf("Detail = %q, want it to contain %q", found[c.where].Detail, c.says)
			}
		})
	}
}

func TestUnconfirmedSubscription(t *testing.T) {
	ago := func(hours time.Duration) *time.Time { return new(time.Now().Add(-hours * time.Hour)) }
	for name, c := range map[string]struct {
		created, updated *time.Time
		policy           string
		want             bool
	}{
		"a new stack":                     {created: ago(0), want: true},
		"an old stack that was updated":   {created: ago(900), updated: ago(47), want: true},
		"a stack that was never updated":  {created: ago(49)},
		"an update of over two days ago":  {created: ago(900), updated: ago(49)},
		"a topic that refuses CloudWatch": {created: ago(0), policy: "{}"},
	} {
		a := healthy()
		a.created = c.created
		a.updated = c.updated
		a.topic["SubscriptionsConfirmed"] = "0"
		if c.policy != "" {
			a.topic["Policy"] = c.policy
		}
		_, found, well := a.examine(t)
		if got := found["alarm topic"]; well || got.Status != Failed || got.Unconfirmed != c.want {
			t.Errorf("%s: the finding is %+v, want it failed with Unconfirmed %v", name, got, c.want)
		}
	}
}

// Optional parts that were not deployed fail no check.
func TestNotAskedFor(t *testing.T) {
	a := healthy()
	a.oneQueue()
	delete(a.resources, "Protect")
	a.table.DeletionProtectionEnabled = nil
	for name, r := range a.resources {
		if r[0] == "AWS::CloudWatch::Alarm" {
			delete(a.resources, name)
		}
	}
	a.limit = 10
	_, found, well := a.examine(t)
	if !well || found["alarms"].Status != Skipped || found["alarm topic"].Status != Skipped || !strings.Contains(found["table"].Detail, "not requested") || !strings.Contains(found["quota"].Detail, "handful") {
		t.Errorf("Examine = %v, %+v, want true with the optional checks skipped", well, found)
	}
}

// allowsCloudWatch accepts a topic's default policy (the first case), and one that lets CloudWatch publish.
func TestPublishes(t *testing.T) {
	for policy, want := range map[string]bool{
		`{"Statement":[{"Effect":"Allow","Principal":{"AWS":"*"},"Action":["SNS:Publish","SNS:Subscribe"],"Condition":{"StringEquals":{"AWS:SourceOwner":"123456789012"}}}]}`: true,
		`{"Statement":[{"Effect":"Allow","Principal":{"Service":["events.amazonaws.com","cloudwatch.amazonaws.com"]},"Action":"sns:Publish"}]}`:                               true,
		`{"Statement":[{"Effect":"Allow","Principal":{"Service":"events.amazonaws.com"},"Action":"sns:Publish"}]}`:                                                            false,
		`{"Statement":[{"Effect":"Allow","Principal":{"Service":"cloudwatch.amazonaws.com"},"Action":"sns:Subscribe"}]}`:                                                      false,
		``: false,
	} {
		if allowsCloudWatch(policy) != want {
			t.Errorf("allowsCloudWatch(%s) gave the wrong result, want %v", policy, want)
		}
	}
}

func TestNewAlarmWaitsForItsData(t *testing.T) {
	for name, c := range map[string]struct {
		age    time.Duration
		reason string
		want   Status
	}{
		"new, without data": {time.Minute, `{"recentDatapoints":[]}`, Skipped},
		"new, with errors":  {time.Minute, `{"recentDatapoints":[3.0]}`, Failed},
		"old, without data": {time.Hour, `{"recentDatapoints":[]}`, Failed},
	} {
		a := healthy()
		m := a.alarms["Blindpost-JobsOld"]
		m.StateValue = cw.StateValueAlarm
		m.TreatMissingData = new("breaching")
		m.AlarmConfigurationUpdatedTimestamp = new(time.Now().Add(-c.age))
		m.StateReasonData = &c.reason
		a.alarms["Blindpost-JobsOld"] = m
		if _, found, _ := a.examine(t); found["alarms"].Status != c.want {
			t.Errorf("%s: alarms check = %+v, want status %v", name, found["alarms"], c.want)
		}
	}
}

// A finding is marked Past only if all its causes are earlier failures. Each case turns on one more alarm.
func TestPastFailures(t *testing.T) {
	a := healthy()
	a.queues["https://IngressDeadLettersUrl"]["ApproximateNumberOfMessages"] = "1"
	for _, c := range []struct {
		alarm string
		past  bool
	}{{"IngressDead", true}, {"JobsDead", true}, {"FramesGivenUp", true}, {"ConnectErrors", false}} {
		alarm := a.alarms["Blindpost-JobsOld"]
		alarm.AlarmName = new("Blindpost-" + c.alarm)
		alarm.StateValue = cw.StateValueAlarm
		a.alarms[*alarm.AlarmName] = alarm
		a.resources[c.alarm] = [2]string{"AWS::CloudWatch::Alarm", *alarm.AlarmName}
		_, found, _ := a.examine(t)
		for name, want := range map[string]bool{"alarms": c.past, "dead letters": true} {
			if f := found[name]; f.Status != Failed || f.Past != want {
				t.Errorf("with %s on too, the check %q = %+v, want Failed and Past %v", c.alarm, name, f, want)
			}
		}
	}
}

// CloudFormation does not undo what was changed outside it, so the advice must not be to deploy again.
func TestAdviceRepairsDrift(t *testing.T) {
	for want, plant := range map[string]func(*account){
		"update-event-source-mapping --enabled --uuid 1234": func(a *account) {
			a.sources["Blindpost-Message"][0].State = new("Disabled")
			a.sources["Blindpost-Message"][0].UUID = new("1234")
		},
		"Add the queue as a trigger": func(a *account) { delete(a.sources, "Blindpost-Message") },
		"--queue-url https://sqs/Ingress --attributes VisibilityTimeout=": func(a *account) {
			a.queues["https://sqs/Ingress"]["VisibilityTimeout"] = "60"
		},
	} {
		a := healthy()
		plant(a)
		_, found, _ := a.examine(t)
		if got := found["queues"].Advice; !strings.Contains(got, want) {
			t.Errorf("Advice = %q, want it to contain %q", got, want)
		}
	}
}

func TestServiceControlPolicyBlamesTheRegionOnlyIfTheStackIsUnreadable(t *testing.T) {
	for refusal, want := range map[string]string{
		"me is not authorized to perform: cloudformation:DescribeStacks": "may not use the region",
		"me is not authorized to perform: dynamodb:DescribeTable":        "policy forbids dynamodb:DescribeTable,",
		"Access denied": "policy forbids this action,",
	} {
		f := unreadable(&smithy.GenericAPIError{Code: "AccessDenied", Message: refusal + " with an explicit deny in a service control policy"})
		if !strings.Contains(f.Advice, want) {
			t.Errorf("the advice after %q is %q, want %q in it", refusal, f.Advice, want)
		}
	}
}

func TestOnlyAFinishedRollbackIsPast(t *testing.T) {
	for _, status := range cfn.StackStatus("").Values() {
		a := healthy()
		a.status = status
		_, found, _ := a.examine(t)
		if got, want := found["stack"], status == cfn.StackStatusUpdateRollbackComplete; got.Past != want {
			t.Errorf("in %s the finding is %+v, want Past %v", status, got, want)
		}
	}
}

func TestQueuesAreCounted(t *testing.T) {
	a := healthy()
	a.queues["https://sqs/Ingress"]["ApproximateNumberOfMessagesNotVisible"] = "7"
	if _, found, _ := a.examine(t); found["queues"].Waiting != 4 || found["queues"].InFlight != 7 {
		t.Errorf("the finding is %+v, want 4 waiting and 7 in flight", found["queues"])
	}
}

var errThrottling = &smithy.GenericAPIError{Code: "Throttling", Message: "Rate exceeded"}

func TestThrottledReadsAreTemporary(t *testing.T) {
	for where, plant := range map[string]func(*account){
		"stack":     func(a *account) { a.listErr = errThrottling },
		"functions": func(a *account) { a.functionErr = errThrottling },
	} {
		a := healthy()
		plant(a)
		d, found, _ := a.examine(t)
		if _, err := d.Variables(t.Context()); !found[where].Temporary || !IsTemporary(err) {
			t.Errorf("the check %q = %+v, and Variables = %v, want both to be temporary", where, found[where], err)
		}
	}
}

// Variables reads the stack again. Without the resources, the checks of the sweeper and of the alarms would be skipped.
func TestFailedReadKeepsTheResources(t *testing.T) {
	a := healthy()
	d, _, _ := a.examine(t)
	a.listErr = errThrottling
	if _, err := d.Variables(t.Context()); err != nil || d.Resource("Sweeper") == "" {
		t.Errorf("Variables = %v, and the sweeper is %q, want the resources of the first read", err, d.Resource("Sweeper"))
	}
}
