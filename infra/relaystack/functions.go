//go:build cdk

package relaystack

import (
	"slices"
	"strings"

	"github.com/aws/aws-cdk-go/awscdk/v2"
	"github.com/aws/aws-cdk-go/awscdk/v2/awsevents"
	"github.com/aws/aws-cdk-go/awscdk/v2/awseventstargets"
	"github.com/aws/aws-cdk-go/awscdk/v2/awsiam"
	"github.com/aws/aws-cdk-go/awscdk/v2/awslambda"
	"github.com/aws/aws-cdk-go/awscdk/v2/awslogs"
	"github.com/aws/aws-cdk-go/awscdk/v2/awssqs"
	"github.com/aws/jsii-runtime-go"

	"blindpost/internal/aws/awsstack"
	"blindpost/internal/aws/stackspec"
	declared "blindpost/shared/settings"
)

// functionNames are the folders below functions/.
var functionNames = []string{"connect", "message", "disconnect", "sweeper"}

// calledServices are the services that the functions call, as the SDK names them in variables.
var calledServices = []string{"DYNAMODB", "SQS", "SNS", "SECRETS_MANAGER", "APIGATEWAYMANAGEMENTAPI"}

// title returns the logical id of a function.
func title(name string) string { return strings.ToUpper(name[:1]) + name[1:] }

// describe names a function in the descriptions of its resources.
func describe(name string) string {
	if slices.Contains(controlFunctions, name) {
		return "the " + name + " function, for your own programs"
	}
	return "functions/" + name
}

type function struct {
	awslambda.Function
	log  awslogs.LogGroup
	role awsiam.Role
}

func (r *relayStack) newFunctions(code artifacts) {
	r.functions = map[string]*function{}
	for _, name := range functionNames {
		r.functions[name] = r.newFunction(name, name, code)
	}
}

// newFunction creates a function with the program, the settings and the log of a folder below functions/.
func (r *relayStack) newFunction(name, folder string, code artifacts) *function {
	id := title(name)
	var log awslogs.LogGroup
	if name == folder {
		log = r.newLogGroup(r.Stack, id+"Log")
	} else {
		log = r.functions[folder].log // so its events reach those who follow the four logs
	}
	role := r.newRole(name, id, log)
	env := environment(r.functionSettings(folder, r.addresses()))
	if declared.SAM.Of(r.Values) {
		for _, service := range calledServices {
			env["AWS_ENDPOINT_URL_"+service] = str("")
		}
	}
	architecture := awslambda.Architecture_ARM_64()
	if r.goarch() == "amd64" {
		architecture = awslambda.Architecture_X86_64()
	}
	props := &awslambda.FunctionProps{
		Description:  str("Blindpost: " + describe(name)),
		Code:         code.function(folder),
		Handler:      str("bootstrap"),
		Runtime:      awslambda.Runtime_PROVIDED_AL2023(),
		Architecture: architecture,
		MemorySize:   jsii.Number(r.perFunction(declared.Memory, folder)),
		Timeout:      awscdk.Duration_Seconds(jsii.Number(stackspec.Timeout(name).Seconds())),
		Environment:  &env,
		Role:         role,
		LogGroup:     log,
		// log-level filters our own lines in the function, so Lambda lets all of them pass.
		LoggingFormat:         awslambda.LoggingFormat_JSON,
		SystemLogLevelV2:      awslambda.SystemLogLevel(awsstack.SystemLogLevel(r.Values)),
		ApplicationLogLevelV2: awslambda.ApplicationLogLevel_TRACE,
	}
	if code.bundled || name != folder {
		props.Handler = str(name)
	}
	if n := r.perFunction(declared.Reserved, name); n != 0 {
		props.ReservedConcurrentExecutions = jsii.Number(n)
	}
	if name == "message" || name == "sweeper" {
		// Both functions queue further messages for themselves: a long mailbox is sent in pieces,
		// and a timer sets the next one. Unless loops are allowed, Lambda stops such a chain after
		// 16 invocations.
		props.RecursiveLoop = awslambda.RecursiveLoop_ALLOW
	}
	f := awslambda.NewFunction(r.Stack, str(id), props)
	// A stable name that can be typed, for sam local.
	f.Node().DefaultChild().(awslambda.CfnFunction).OverrideLogicalId(str(id))
	return &function{f, log, role}
}

// newEvents lets the queues and the schedule call functions.
func (r *relayStack) newEvents() {
	r.ingressSource = r.newSource("message", "IngressSource", r.queues.ingress)
	if r.jobsQueue() {
		r.newSource("sweeper", "JobsSource", r.queues.jobs)
	}
	var targets []awsevents.IRuleTarget
	for _, name := range stackspec.ScheduleTargets() {
		// A failed event needs no retry, because the schedule soon sends the next one.
		targets = append(targets, awseventstargets.NewLambdaFunction(r.functions[name].Function, &awseventstargets.LambdaFunctionProps{
			RetryAttempts: jsii.Number(0),
			MaxEventAge:   awscdk.Duration_Minutes(jsii.Number(1)),
		}))
	}
	r.schedule = awsevents.NewRule(r.Stack, str("Schedule"), &awsevents.RuleProps{
		Description: str("Blindpost: looks for what no event has cleared away, and keeps the functions warm"),
		Schedule:    awsevents.Schedule_Rate(awscdk.Duration_Minutes(jsii.Number(stackspec.ScheduleEvery.Minutes()))),
		Targets:     &targets,
	})
	awslambda.NewEventInvokeConfig(r.Stack, str("ScheduleInvoke"), &awslambda.EventInvokeConfigProps{
		Function:      r.functions["sweeper"].Function,
		RetryAttempts: jsii.Number(0),
		MaxEventAge:   awscdk.Duration_Minutes(jsii.Number(1)),
	})
}

// newSource connects a queue to a function with a plain event source mapping. The CDK's
// SqsEventSource would add permissions to the role.
func (r *relayStack) newSource(name, id string, q awssqs.Queue) awslambda.EventSourceMapping {
	props := &awslambda.EventSourceMappingProps{
		Target:                  r.functions[name].Function,
		EventSourceArn:          q.QueueArn(),
		BatchSize:               jsii.Number(stackspec.BatchSize),
		ReportBatchItemFailures: jsii.Bool(true),
	}
	if n := r.perFunction(declared.MaxConcurrency, name); n != 0 {
		props.MaxConcurrency = jsii.Number(n)
	}
	return awslambda.NewEventSourceMapping(r.Stack, str(id), props)
}
