//go:build cdk

package relaystack

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"blindpost/internal/aws/admitlist"
	"blindpost/internal/aws/functions"
	"blindpost/internal/aws/stackspec"
	"blindpost/shared/gateway/apigw"
	"blindpost/shared/gateway/remote/invoke"
	declared "blindpost/shared/settings"
)

// This file rejects contradictory settings before anything is deployed. The "edge" is a CloudFront distribution before
// the APIs. A "binary front" is our own WebSocket server, for the binary frames that API Gateway refuses.

// settingErrors collects the contradictions among settings.
type settingErrors []error

func (c *settingErrors) add(format string, args ...any) { *c = append(*c, fmt.Errorf(format, args...)) }

// warnOfDefaults notes settings that are accepted and have no effect.
func (s *settings) warnOfDefaults() {
	if s.IsSet(declared.AelosController) && isDefault(s, declared.AelosController) && !s.IsSet(declared.AelosSecretARN) {
		s.warn(declared.AelosController.Name, "Aelos is off without blindpost:aelos-secret-arn")
	}
	if !isDefault(s, declared.BrakeAllowance) && !declared.Brake.Of(s.Values) {
		s.warn(declared.BrakeAllowance.Name, "blindpost:brake is false")
	}
	if s.IsSet(declared.MaxLiveFrame) && isDefault(s, declared.MaxLiveFrame) && s.allFronts() == nil {
		s.warn(declared.MaxLiveFrame.Name, fmt.Sprintf("API Gateway is the only front, and carries frames of %dKiB", functions.MaxFrame>>10))
	}
}

// warnOfBareDomain notes a domain that our own clients cannot use.
func (s *settings) warnOfBareDomain() {
	if declared.Domain.Of(s.Values) != "" && !declared.Edge.Of(s.Values) {
		s.warnings = append(s.warnings, "without blindpost:edge, blindpost:domain serves only clients that request no path. "+
			"Blindpost's own commands and libraries must use the output Url")
	}
}

// warnOfThrottling notes a queue that may invoke its function more often than the function's reserved concurrency allows.
func (s *settings) warnOfThrottling() {
	consumers := []string{"message"}
	if s.jobsQueue() {
		consumers = append(consumers, "sweeper")
	}
	for _, name := range consumers {
		reserved := s.perFunction(declared.Reserved, name)
		most := s.perFunction(declared.MaxConcurrency, name)
		if reserved != 0 && reserved < most {
			s.warnings = append(s.warnings, fmt.Sprintf("blindpost:reserved-%s should be at least blindpost:max-concurrency-%[1]s, which is %d. "+
				"Otherwise Lambda throttles the queue, and each throttled batch waits %s", name, most, stackspec.Visibility(name)))
		}
	}
}

// check finds settings that contradict each other.
func (s *settings) check() error {
	var c settingErrors
	s.checkDomain(&c)
	s.checkBinaryFront(&c)
	s.checkPathParameter(&c)
	s.checkAlarms(&c)
	s.checkAttestation(&c)
	s.checkFunctions(&c)
	return errors.Join(append(c, admitlist.Check(declared.Admitted.Of(s.Values)))...)
}

func (s *settings) checkDomain(c *settingErrors) {
	zone := declared.HostedZoneID.Of(s.Values) != ""
	domain := declared.Domain.Of(s.Values)
	certificate := declared.CertificateARN.Of(s.Values)
	if zone != (declared.HostedZoneName.Of(s.Values) != "") {
		c.add("blindpost:hosted-zone-id and blindpost:hosted-zone-name must be set together")
	}
	if domain == "" {
		if certificate != "" {
			c.add("blindpost:certificate-arn requires blindpost:domain")
		}
		if zone && declared.BinaryDomain.Of(s.Values) == "" {
			c.add("blindpost:hosted-zone-id requires blindpost:domain")
		}
		return
	}
	if zone && !s.inZone(domain) {
		c.add("blindpost:domain is not in blindpost:hosted-zone-name")
	}
	switch {
	case declared.Edge.Of(s.Values) && !strings.HasPrefix(certificate, "arn:aws:acm:us-east-1:") && !isReference(certificate):
		c.add("blindpost:domain with blindpost:edge needs a blindpost:certificate-arn in us-east-1, because CloudFront accepts no other region")
	case certificate == "" && !zone:
		c.add("blindpost:domain needs a blindpost:certificate-arn, or a hosted zone in which a certificate can be validated")
	}
}

func (s *settings) inZone(domain string) bool {
	zone := declared.HostedZoneName.Of(s.Values)
	return domain == zone || strings.HasSuffix(domain, "."+zone)
}

func (s *settings) checkBinaryFront(c *settingErrors) {
	aelos := declared.AelosSecretARN.Of(s.Values) != ""
	if !aelos && (declared.AelosPath.Of(s.Values) != "" || !isDefault(s, declared.AelosController)) {
		c.add("blindpost:aelos-path and blindpost:aelos-controller require blindpost:aelos-secret-arn")
	}
	domain := declared.BinaryDomain.Of(s.Values)
	if !declared.BinaryFront.Of(s.Values) {
		if domain != "" {
			c.add("blindpost:binary-domain requires blindpost:binary-front")
		}
		return
	}
	switch {
	case domain == "":
		c.add("blindpost:binary-front needs a blindpost:binary-domain: the functions reach it by that name, over TLS")
	case domain == declared.Domain.Of(s.Values):
		c.add("blindpost:binary-domain and blindpost:domain lead to different places: they cannot be the same name")
	case declared.HostedZoneID.Of(s.Values) != "" && !s.inZone(domain):
		c.add("blindpost:binary-domain is not in blindpost:hosted-zone-name")
	}
}

// plainName needs no escaping in a query, in CloudFront's JavaScript or in the machine's environment file.
var plainName = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9_-]{0,63}$`)

func (s *settings) checkPathParameter(c *settingErrors) {
	if !plainName.MatchString(declared.PathParameter.Of(s.Values)) {
		*c = append(*c, s.Wrong(declared.PathParameter, "it must be a letter and up to 63 letters, digits, - and _"))
	}
}

func (s *settings) checkAlarms(c *settingErrors) {
	email := declared.AlarmEmail.Of(s.Values) != ""
	topic := declared.AlarmTopicARN.Of(s.Values) != ""
	if !isDefault(s, declared.Budget) && !s.IsSet(declared.BudgetEmail) {
		c.add("blindpost:budget requires blindpost:budget-email")
	}
	if email && topic {
		c.add("blindpost:alarm-email and blindpost:alarm-topic-arn are mutually exclusive")
	}
	if s.alarms() == "none" && (email || topic) {
		c.add("blindpost:alarm-email and blindpost:alarm-topic-arn require blindpost:alarms")
	}
}

// sampleAddresses stand for addresses that are not known before the deployment, so that
// functions.Check can check all other settings.
var sampleAddresses = addresses{
	table:        "table",
	ingress:      "https://sqs.eu-central-1.amazonaws.com/123456789012/ingress.fifo",
	jobs:         "https://sqs.eu-central-1.amazonaws.com/123456789012/jobs",
	callback:     "https://a1b2c3d4e5.execute-api.eu-central-1.amazonaws.com/" + stageName,
	originSecret: "arn:aws:secretsmanager:eu-central-1:123456789012:secret:origin-AbCdEf",
	frontSecret:  "arn:aws:secretsmanager:eu-central-1:123456789012:secret:front-AbCdEf",
}

// checkFunctions runs the functions' own check, so that settings that they would refuse
// at their start are never deployed.
func (s *settings) checkFunctions(c *settingErrors) {
	reported := map[string]bool{}
	for _, name := range functionNames {
		v := declared.For(declared.Functions, contextKey)
		errs := []error{}
		for setting, text := range s.functionSettings(name, sampleAddresses) {
			errs = append(errs, setValue(v, setting, text))
		}
		err := errors.Join(append(errs, functions.Check(v.WithoutDefaults(), readers[name]))...)
		if err != nil && !reported[err.Error()] {
			reported[err.Error()] = true
			c.add("%w", err)
		}
		if err == nil && name == "connect" {
			s.checkFrameLimit(c, v, declared.MaxFrame)
			s.checkFrameLimit(c, v, declared.MaxLiveFrame)
		}
	}
}

// checkFrameLimit refuses a frame limit above what the fronts can carry. API Gateway would close the
// connection of a peer that sent such a frame.
func (s *settings) checkFrameLimit(c *settingErrors, v declared.Values, key declared.Key[int64]) {
	bytes := key.Of(v)
	if bytes > invoke.MaxFrame {
		*c = append(*c, v.Wrong(key, "it must be at most %d bytes, to fit into a Lambda invocation", invoke.MaxFrame))
	}
	if bytes > functions.MaxFrame && s.allFronts() == nil {
		*c = append(*c, v.Wrong(key, "API Gateway carries messages of %d KB, which in base64 is a frame of %d bytes (%d KiB): larger frames require blindpost:binary-front or blindpost:fronts",
			apigw.MaxMessage>>10, functions.MaxFrame, functions.MaxFrame>>10))
	}
}
