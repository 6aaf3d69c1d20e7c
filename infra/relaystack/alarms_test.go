//go:build cdk

package relaystack

import (
	"strings"
	"testing"

	"blindpost/internal/aws/stackspec"
)

func TestAlarms(t *testing.T) {
	tm := synth(t, "everything", everything).template
	want := map[string]map[string]string{
		"IngressDead": {"MetricName": "ApproximateNumberOfMessagesVisible", "Namespace": "AWS/SQS", "Dimensions.0.Value": "${IngressDeadLetters.QueueName}", "Threshold": "0"},
		"JobsDead":    {"MetricName": "ApproximateNumberOfMessagesVisible", "Namespace": "AWS/SQS", "Dimensions.0.Value": "${JobsDeadLetters.QueueName}", "Threshold": "0"},
		"IngressOld":  {"MetricName": "ApproximateAgeOfOldestMessage", "Namespace": "AWS/SQS", "Dimensions.0.Value": "${Ingress.QueueName}", "Threshold": "60"},
		"JobsOld":     {"MetricName": "ApproximateAgeOfOldestMessage", "Namespace": "AWS/SQS", "Dimensions.0.Value": "${Jobs.QueueName}", "Threshold": "2700"},
		"ApiErrors":   {"Threshold": "0", "MetricName": ""},
		"HttpErrors":  {"MetricName": "5xx", "Namespace": "AWS/ApiGateway", "Dimensions.0.Value": "${Http}", "Threshold": "0"},
		"BinaryDown":  {"MetricName": "GroupInServiceInstances", "Namespace": "AWS/AutoScaling", "Dimensions.0.Value": "${BinaryGroup}", "Statistic": "Minimum", "Threshold": "1"},
	}
	want["FramesGivenUp"] = map[string]string{"MetricName": "FramesGivenUp", "Namespace": "Blindpost/Relay", "Statistic": "Sum", "Threshold": "0"}
	want["ScheduleStopped"] = map[string]string{"MetricName": "Invocations", "Namespace": "AWS/Events", "Dimensions.0.Value": "${Schedule}", "Threshold": "1"}
	for _, f := range functionNames {
		want[title(f)+"Errors"] = map[string]string{"MetricName": "Errors", "Namespace": "AWS/Lambda", "Dimensions.0.Value": "${" + title(f) + "}", "Threshold": "0"}
		want[title(f)+"Throttles"] = map[string]string{"MetricName": "Throttles", "Namespace": "AWS/Lambda", "Dimensions.0.Value": "${" + title(f) + "}", "Threshold": "0"}
	}
	for id, values := range want {
		t.Run(id, func(t *testing.T) {
			a := tm.get(t, id, "AWS::CloudWatch::Alarm")
			values["TreatMissingData"] = "notBreaching"
			values["ComparisonOperator"] = "GreaterThanThreshold"
			switch id {
			case "BinaryDown", "ScheduleStopped":
				values["ComparisonOperator"] = "LessThanThreshold"
				values["TreatMissingData"] = "breaching"
			case "SweeperErrors":
				values["TreatMissingData"] = "breaching"
			}
			values["AlarmActions"] = `[{"Ref":"` + longID(t, tm, "AlarmTopic") + `"}]`
			values["OKActions"] = values["AlarmActions"]
			a.want(t, values)
		})
	}
	if n := len(tm.ofType("AWS::CloudWatch::Alarm")); n != len(want) {
		t.Errorf("there are %d alarms, want %d", n, len(want))
	}
	api := tm.get(t, "ApiErrors", "AWS::CloudWatch::Alarm").at("Metrics")
	for _, m := range []string{"IntegrationError", "ExecutionError"} {
		if !strings.Contains(api, `"MetricName":"`+m+`"`) {
			t.Errorf("the alarm on 5xx does not look at %s", m)
		}
	}
	if strings.Contains(api, "SEARCH") || strings.Contains(api, "SELECT") {
		t.Error("ApiErrors uses SEARCH or SELECT, want neither, because they are billed for each metric found")
	}
}

// The alarm ApiErrors must fire for failures behind the API, but not for refused clients. Each case gives the metrics of
// one five-minute period.
func TestWhenApiErrorsRings(t *testing.T) {
	alarm := synth(t, "watched", variants["watched"]).template.get(t, "ApiErrors", "AWS::CloudWatch::Alarm")
	metricOf := map[string]string{} // by its term in the sum
	for _, m := range list(alarm.value("Metrics")) {
		item := resource{Properties: m.(map[string]any)}
		metricOf["FILL("+item.at("Id")+", 0)"] = item.at("MetricStat.Metric.MetricName")
	}
	for name, c := range map[string]struct {
		metrics map[string]int
		rings   bool
	}{
		"SQS refuses each first frame": {map[string]int{"ConnectCount": 10, "MessageCount": 20, "IntegrationError": 10}, true},
		"a function cannot be called":  {map[string]int{"ConnectCount": 10, "MessageCount": 10, "ExecutionError": 1}, true},
		"connects are refused":         {map[string]int{"ConnectCount": 10, "MessageCount": 10, "ClientError": 10}, false},
	} {
		sum := 0
		for term := range strings.SplitSeq(alarm.at("Metrics.0.Expression"), " + ") {
			if metricOf[term] == "" {
				t.Fatalf("the expression must be a sum of metrics, and has the term %q", term)
			}
			sum += c.metrics[metricOf[term]]
		}
		if rings := sum > 0; rings != c.rings {
			t.Errorf("%s: the alarm rings: %v, want %v", name, rings, c.rings)
		}
	}
}

// longID returns a resource's full logical id, with the hash suffix that the CDK adds.
func longID(t testing.TB, tm *template, id string) string {
	t.Helper()
	for m := range strings.SplitSeq(tm.text, `"`) {
		if m != id && shortID(m) == id {
			return m
		}
	}
	if _, ok := tm.resources[id]; !ok {
		t.Fatalf("there is no %s", id)
	}
	return id // of a resource that the CDK does not name
}

func TestWhoIsTold(t *testing.T) {
	full := synth(t, "everything", everything).template
	subscriptions := full.ofType("AWS::SNS::Subscription")
	delete(subscriptions, "BrakeSubscription") // TestBrakeMailsTheBudgetAddress
	if len(subscriptions) != 1 {
		t.Fatalf("subscriptions are %v, want one", subscriptions)
	}
	for _, s := range subscriptions {
		s.want(t, map[string]string{"Protocol": "email", "Endpoint": "someone@example.org", "TopicArn": "${AlarmTopic}"})
	}
	given := synth(t, "domain", variants["domain"]).template
	given.get(t, "JobsDead", "AWS::CloudWatch::Alarm").want(t, map[string]string{"AlarmActions.0": "arn:aws:sns:eu-central-1:123456789012:alarms"})
	plain := synth(t, "watched", variants["watched"]).template
	plain.get(t, "JobsDead", "AWS::CloudWatch::Alarm").want(t, map[string]string{"AlarmActions": ""})
	for name, tm := range map[string]*template{"domain": given, "watched": plain} {
		if n := len(tm.ofType("AWS::SNS::Topic")); n != 0 {
			t.Errorf("%s: %d topics were made without a subscriber", name, n)
		}
	}
}

// alarmsOf counts the alarms, and the metrics that they look at.
func alarmsOf(tm *template) (alarms, metrics int) {
	for _, a := range tm.ofType("AWS::CloudWatch::Alarm") {
		alarms++
		if a.at("MetricName") != "" {
			metrics++
		}
		for _, m := range list(a.value("Metrics")) {
			if m != nil && m.(map[string]any)["MetricStat"] != nil {
				metrics++
			}
		}
	}
	return alarms, metrics
}

// CloudWatch charges by metric, and the documentation counts on these numbers.
func TestAlarmsAndDashboardByChoice(t *testing.T) {
	for name, want := range map[string][3]int{"plain": {0, 0, 0}, "watched": {9, 10, 1}, "domain": {9, 10, 0}, "no log": {16, 17, 0}, "binary": {0, 0, 0}, "everything": {17, 18, 1}} {
		tm := synth(t, name, variants[name]).template
		alarms, metrics := alarmsOf(tm)
		got := [3]int{alarms, metrics, len(tm.ofType("AWS::CloudWatch::Dashboard"))}
		if got != want {
			t.Errorf("%s has %d alarms on %d metrics and %d dashboards, want %v", name, got[0], got[1], got[2], want)
		}
	}
	few := synth(t, "watched", variants["watched"]).template
	for _, id := range []string{"ConnectErrors", "SweeperErrors", "ConnectThrottles", "FramesGivenUp", "IngressDead", "JobsDead", "IngressOld", "JobsOld", "ApiErrors"} {
		few.get(t, id, "AWS::CloudWatch::Alarm")
	}
}

func TestDashboardIsSmallEnoughToBeFree(t *testing.T) {
	body := synth(t, "watched", variants["watched"]).template.get(t, "Dashboard", "AWS::CloudWatch::Dashboard").at("DashboardBody")
	for _, m := range []string{"ConnectCount", "IntegrationError", "Invocations", "Throttles", "ApproximateAgeOfOldestMessage", "ConsumedWriteCapacityUnits"} {
		if !strings.Contains(body, m) {
			t.Errorf("the dashboard does not show %s", m)
		}
	}
	if n := strings.Count(body, `["AWS/`) + strings.Count(body, `["Blindpost/`); n == 0 || n > 50 {
		t.Errorf("the dashboard has %d metrics; up to 50 it is free", n)
	}
}

func TestGivenUpFramesAreCounted(t *testing.T) {
	synth(t, "everything", everything).template.get(t, "FramesGivenUpFilter", "AWS::Logs::MetricFilter").want(t, map[string]string{
		"LogGroupName":  "${MessageLog}",
		"FilterPattern": `{ $.msg = "gave up a frame" }`,
		"MetricTransformations.0.MetricNamespace": "Blindpost/Relay",
		"MetricTransformations.0.MetricName":      "FramesGivenUp",
		"MetricTransformations.0.MetricValue":     "1",
	})
}

func TestDashboardShowsWhatTheFunctionsPublish(t *testing.T) {
	tm := synth(t, "watched", variants["watched"]).template
	body := tm.get(t, "Dashboard", "AWS::CloudWatch::Dashboard").at("DashboardBody")
	namespace := tm.get(t, "Message", "AWS::Lambda::Function").at("Environment.Variables.METRICS_NAMESPACE")
	for _, name := range stackspec.Metrics() {
		if want := `["` + namespace + `","` + name + `",{"stat":"Sum"}]`; !strings.Contains(body, want) {
			t.Errorf("the dashboard lacks %s", want)
		}
	}
}
