//go:build cdk

package relaystack

import (
	"slices"

	"github.com/aws/aws-cdk-go/awscdk/v2/awslogs"

	"blindpost/internal/aws/stackspec"
	"blindpost/shared/dialect/agentknock/attest"
	declared "blindpost/shared/settings"
)

// settings are the choices of a deployment.
type settings struct {
	declared.Values

	attestation      attest.Demand
	attestationRoots []byte // PEM, nil for none
	omitBudget       bool   // the region has no budgets, so budget-email serves only the brake

	inProps      bool // the app gives settings in Props.Settings
	outsideClone bool // the app runs in a folder that lacks our Makefile

	stated map[string]string // the context's values that are not empty
	named  []string          // the settings that the context has, also those that are empty, and a logging role that is kept

	refusals []string // as annotations they stop `cdk deploy`, and let `cdk destroy` through
	warnings []string // about what is accepted, but may not be what the operator expects
	notes    []string // about the region's logging role
}

// retentions maps each value of log-retention-days to CloudWatch's retention period.
var retentions = map[string]awslogs.RetentionDays{
	"1": awslogs.RetentionDays_ONE_DAY, "3": awslogs.RetentionDays_THREE_DAYS, "5": awslogs.RetentionDays_FIVE_DAYS,
	"7": awslogs.RetentionDays_ONE_WEEK, "14": awslogs.RetentionDays_TWO_WEEKS, "30": awslogs.RetentionDays_ONE_MONTH,
	"60": awslogs.RetentionDays_TWO_MONTHS, "90": awslogs.RetentionDays_THREE_MONTHS, "120": awslogs.RetentionDays_FOUR_MONTHS,
	"150": awslogs.RetentionDays_FIVE_MONTHS, "180": awslogs.RetentionDays_SIX_MONTHS, "365": awslogs.RetentionDays_ONE_YEAR,
}

// perFunction returns a function's value of a per-function setting, or 0 if it has no such setting.
func (s *settings) perFunction(keys map[string]declared.Key[int64], function string) int64 {
	key, ok := keys[function]
	if !ok {
		return 0
	}
	return key.Of(s.Values)
}

// goarch is the processor of the functions, as Go names it.
func (s *settings) goarch() string {
	if declared.Architecture.Of(s.Values) == "x86_64" {
		return "amd64"
	}
	return "arm64"
}

// alarms is none, few or all. A destination for alarms implies few, as it did when that was the default.
func (s *settings) alarms() string {
	if !s.IsSet(declared.Alarms) && (s.IsSet(declared.AlarmEmail) || s.IsSet(declared.AlarmTopicARN)) {
		return "few"
	}
	return declared.Alarms.Of(s.Values)
}

// isDefault reports whether a setting has its default value, written out or not.
func isDefault[T comparable](s *settings, key declared.Key[T]) bool {
	return key.Of(s.Values) == key.Of(declared.Defaults())
}

func (s *settings) warn(key, why string) {
	s.warnings = append(s.warnings, contextKey(key)+" has no effect: "+why)
}

// pushSecrets are the ARNs of the credentials for push.
func (s *settings) pushSecrets() []string {
	return slices.DeleteFunc([]string{
		declared.PushAPNsKeyARN.Of(s.Values), declared.PushFCMAccountARN.Of(s.Values), declared.PushGatewayTokenARN.Of(s.Values),
	}, func(arn string) bool { return arn == "" })
}

// jobsQueue reports whether jobs have a queue of their own. Alarms and the dashboard need one,
// because a job that waits among the frames looks like an old frame.
//
// Native pushes need one, because their provider may hang. Four such pushes would fill all invocations of
// functions/message, and stall every frame. A short limit on each attempt is no cure, because a slow SNS still
// publishes, and the phone would ring for every attempt. A provider's key must also be kept from the function that
// parses untrusted frames. Web Push needs no queue: the functions bound its attempts, and its key is in the table.
func (s *settings) jobsQueue() bool {
	monitored := s.alarms() != "none" || declared.Dashboard.Of(s.Values)
	pushesBySNS := declared.SNSIOS.Of(s.Values) != "" || declared.SNSAndroid.Of(s.Values) != ""
	pushesWithoutSNS := len(s.pushSecrets()) > 0 || s.Values.IsSet(declared.PushGateway)
	return declared.JobsQueue.Of(s.Values) || monitored || pushesBySNS || pushesWithoutSNS
}

// pusher returns the name of the function that runs the push jobs.
func (s *settings) pusher() string { return stackspec.Pusher(s.jobsQueue()) }
