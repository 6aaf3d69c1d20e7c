//go:build cdk

package relaystack

import (
	"maps"
	"strings"
	"testing"

	"github.com/aws/aws-cdk-go/awscdk/v2"
	"github.com/aws/aws-cdk-go/awscdk/v2/awscertificatemanager"
	"github.com/aws/aws-cdk-go/awscdk/v2/awsroute53"
	"github.com/aws/aws-cdk-go/awscdk/v2/awssecretsmanager"
	"github.com/aws/aws-cdk-go/awscdk/v2/awssns"

	"blindpost/internal/aws/awsstack"
)

func TestSettingsMayBeReferences(t *testing.T) {
	app := ownApp(t, nil)
	shared := awscdk.NewStack(app, str("Shared"), nil)
	references := map[string]any{
		"alarm-topic-arn":      awssns.NewTopic(shared, str("OnCall"), nil).TopicArn(),
		"push-fcm-account-arn": *awssecretsmanager.NewSecret(shared, str("Fcm"), nil).SecretArn(),
		"aelos-secret-arn":     awssecretsmanager.NewSecret(shared, str("Aelos"), nil).SecretArn(),
		"hosted-zone-id":       awsroute53.NewHostedZone(shared, str("Zone"), &awsroute53.HostedZoneProps{ZoneName: str("example.org")}).HostedZoneId(),
		"certificate-arn": awscertificatemanager.NewCertificate(shared, str("Tls"), &awscertificatemanager.CertificateProps{
			DomainName: str("relay.example.org"),
		}).CertificateArn(),
	}
	chosen := contextOf("edge=true domain=relay.example.org hosted-zone-name=example.org")
	chosen["blindpost:brake-allowance"] = new(80.0)
	for name, value := range references {
		chosen[contextKey(name)] = value
	}
	relay := newRelay(t, app, Props{Settings: chosen})
	text := templateOf(t, relay.Stack).text
	for _, id := range []string{"OnCall", "Fcm", "Aelos", "Zone", "Tls"} {
		if !strings.Contains(text, "Ref"+id) || strings.Contains(text, "${Token") {
			t.Errorf("the template does not refer to %s", id)
		}
	}
	record := awsstack.RecordOf(text)
	for name := range references {
		if record.Settings[name] != recordedReference {
			t.Errorf("the record has %q for %s", record.Settings[name], name)
		}
		if _, err := parseContext(map[string]any{contextKey(name): recordedReference}); err == nil {
			t.Errorf("%s takes the record's placeholder as a value", name)
		}
	}
	if err := relay.parts.checkNamed(record.Settings); err != nil {
		t.Errorf("the next deployment is refused: %v", err)
	}
	if err := readKeys(t, nil).checkNamed(record.Settings); err == nil || !strings.Contains(err.Error(), "alarm-topic-arn") {
		t.Errorf("a deployment without the references gets %v, want a refusal", err)
	}
}

func TestSecretsOfPushMayBeReferences(t *testing.T) {
	app := ownApp(t, nil)
	shared := awscdk.NewStack(app, str("Shared"), nil)
	chosen := maps.Clone(direct)
	chosen["blindpost:brake-allowance"] = 80
	chosen["blindpost:push-apns-key-arn"] = awssecretsmanager.NewSecret(shared, str("Apns"), nil).SecretArn()
	chosen["blindpost:push-gateway-token-arn"] = shared.FormatArn(&awscdk.ArnComponents{
		Service: str("secretsmanager"), Resource: str("secret"), ResourceName: str("gateway-AbCdEf"), ArnFormat: awscdk.ArnFormat_COLON_RESOURCE_NAME,
	})
	tm := templateOf(t, newRelay(t, app, Props{Settings: chosen}).Stack)
	for id, kind := range map[string]string{"Sweeper": "AWS::Lambda::Function", "SweeperRole": "AWS::IAM::Role"} {
		text := string(indented(t, tm.get(t, id, kind).Properties))
		if !strings.Contains(text, "RefApns") || !strings.Contains(text, "gateway-AbCdEf") {
			t.Errorf("%s is %s, want both secrets in it", id, text)
		}
	}
}

func TestOtherReferencesAreRefusedWithTheirCause(t *testing.T) {
	app := ownApp(t, nil)
	shared := awscdk.NewStack(app, str("Shared"), nil)
	parameter := awscdk.NewCfnParameter(shared, str("P"), &awscdk.CfnParameterProps{Type: str("Number")})
	for _, c := range []struct {
		name  string
		value any
		want  string
	}{
		{"budget-email", parameter.ValueAsString(), "known at the synthesis"},
		{"throttle-rate", parameter.ValueAsNumber(), "known at the synthesis"},
		{"aelos-secret-arn", (*string)(nil), "nil pointer"},
		{"push-fcm-account-arn", awssecretsmanager.Secret_FromSecretNameV2(shared, str("ByName"), str("fcm")).SecretArn(), "complete ARN"},
		{"alarm-topic-arn", awssns.NewTopic(shared, str("OnCall"), nil), "must be text"},
	} {
		_, err := New(app, Props{Source: "../..", Settings: map[string]any{contextKey(c.name): c.value}})
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("New with %s = %v, want an error with %q", c.name, err, c.want)
		}
	}
}
