package stack

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/cloudwatch"
	cloudwatchtypes "github.com/aws/aws-sdk-go-v2/service/cloudwatch/types"
	"github.com/aws/aws-sdk-go-v2/service/sns"
)

func (d *Deployment) alarms(ctx context.Context) ([]cloudwatchtypes.MetricAlarm, error) {
	var names []string
	for _, r := range d.resources {
		if r.kind == "AWS::CloudWatch::Alarm" {
			names = append(names, r.id)
		}
	}
	if names == nil {
		return nil, nil
	}
	slices.Sort(names)
	out, err := d.Alarms.DescribeAlarms(ctx, &cloudwatch.DescribeAlarmsInput{AlarmNames: names})
	if err != nil {
		return nil, err
	}
	return out.MetricAlarms, nil
}

// checkAlarms fails if a CloudWatch alarm is firing or has its notifications disabled. Alarms that fire only
// because of an earlier failure, or because they are too new to have data, are reported separately.
func (d *Deployment) checkAlarms(ctx context.Context) Finding {
	all, err := d.alarms(ctx)
	switch {
	case err != nil:
		return unreadable(err)
	case all == nil:
		return skipped("there are none: deploy with blindpost:alarms to add them")
	}
	var ringing, past, starting, silent []string
	for _, a := range all {
		switch {
		case a.StateValue != cloudwatchtypes.StateValueAlarm:
		case awaitsFirstData(a):
			starting = append(starting, deref(a.AlarmName))
		case d.reportsPastFailure(a):
			past = append(past, deref(a.AlarmName))
		default:
			ringing = append(ringing, deref(a.AlarmName))
		}
		if !deref(a.ActionsEnabled) {
			silent = append(silent, deref(a.AlarmName))
		}
	}
	const advice = "docs/relay/aws-troubleshooting.md says what each alarm means."
	if ringing != nil {
		return failed(advice, "in alarm: %s", strings.Join(append(ringing, past...), ", "))
	}
	if silent != nil {
		return failed("aws cloudwatch enable-alarm-actions --alarm-names "+strings.Join(silent, " "), "notifications are disabled: %s", strings.Join(silent, ", "))
	}
	if past != nil {
		return failedEarlier(advice, "in alarm: %s", strings.Join(past, ", "))
	}
	if starting != nil {
		return skipped("these are new, and on until their first data arrives: " + strings.Join(starting, ", "))
	}
	return ok("%d configured, none firing", len(all))
}

// reportsPastFailure is true of the alarms that stay on after a single frame or job has failed.
func (d *Deployment) reportsPastFailure(a cloudwatchtypes.MetricAlarm) bool {
	names := []string{d.Resource("FramesGivenUp"), d.Resource("IngressDead"), d.Resource("JobsDead")}
	return slices.Contains(names, deref(a.AlarmName))
}

// firstData is how long a new alarm may wait for its first period of five minutes.
const firstData = 10 * time.Minute

// awaitsFirstData is true of a new alarm that is on because it treats missing data as a failure.
func awaitsFirstData(a cloudwatchtypes.MetricAlarm) bool {
	if deref(a.TreatMissingData) != "breaching" || time.Since(deref(a.AlarmConfigurationUpdatedTimestamp)) > firstData {
		return false
	}
	var reason struct{ RecentDatapoints []*float64 }
	_ = json.Unmarshal([]byte(deref(a.StateReasonData)), &reason) // an unreadable reason counts as no data
	return !slices.ContainsFunc(reason.RecentDatapoints, func(value *float64) bool { return value != nil })
}

// checkTopic checks that the alarms may publish to their topics, and that each has a confirmed subscription.
func (d *Deployment) checkTopic(ctx context.Context) Finding {
	all, err := d.alarms(ctx)
	if err != nil {
		return unreadable(err)
	}
	topics := map[string]bool{}
	for _, a := range all {
		for _, action := range a.AlarmActions {
			topics[action] = true
		}
	}
	if len(topics) == 0 {
		return skipped("no alarm sends notifications: deploy with blindpost:alarms and blindpost:alarm-email to get them")
	}
	unconfirmed := ""
	for _, topic := range slices.Sorted(maps.Keys(topics)) {
		out, err := d.Topics.GetTopicAttributes(ctx, &sns.GetTopicAttributesInput{TopicArn: &topic})
		if err != nil {
			return unreadable(err)
		}
		if !allowsCloudWatch(out.Attributes["Policy"]) {
			return failed("Its policy has to allow sns:Publish to cloudwatch.amazonaws.com.", "alarms may not publish to %s", topic)
		}
		if n := out.Attributes["SubscriptionsConfirmed"]; n == "0" || n == "" {
			unconfirmed = topic
		}
	}
	if unconfirmed != "" {
		return d.noSubscription(unconfirmed)
	}
	return ok("alarms may publish, and a subscription is confirmed")
}

// confirmWithin is how long SNS waits for the confirmation of a subscription, before it deletes it.
const confirmWithin = 48 * time.Hour

// noSubscription goes by the stack's age, because SubscriptionsPending can still be 0 just after a deployment.
func (d *Deployment) noSubscription(topic string) Finding {
	const detail = "%s has no confirmed subscription, so nobody hears of an alarm"
	if time.Since(d.changed) >= confirmWithin {
		subscribe := "aws sns subscribe --topic-arn " + topic + " --protocol email --notification-endpoint ADDRESS"
		return failed("Subscribe your address, and confirm the mail that AWS sends to it within two days:\n"+subscribe, detail, topic)
	}
	f := failed("Confirm the mail that AWS has sent to the address of alarm-email, or subscribe to the topic.", detail, topic)
	f.Unconfirmed = true
	return f
}

// allowsCloudWatch reports whether the policy of a topic lets CloudWatch publish. It looks only for an
// Allow statement, and does not evaluate the whole policy.
func allowsCloudWatch(policy string) bool {
	var p struct {
		Statement []struct {
			Effect            string
			Principal, Action any
		}
	}
	if json.Unmarshal([]byte(policy), &p) != nil {
		return false
	}
	allowed := false
	for _, s := range p.Statement {
		mentions := func(v any, words ...string) bool {
			b, err := json.Marshal(v)
			return err == nil && slices.ContainsFunc(words, func(w string) bool { return strings.Contains(strings.ToLower(string(b)), `"`+w+`"`) })
		}
		if s.Effect == "Allow" && mentions(s.Action, "sns:publish", "sns:*", "*") && mentions(s.Principal, "cloudwatch.amazonaws.com", "*") {
			allowed = true
		}
	}
	return allowed
}
