// Package functions validates the settings of the Lambda functions. Each function runs the check
// when it starts, and the stack runs it before it deploys anything.
package functions

import (
	"blindpost/shared/dialect/aelos"
	"blindpost/shared/dialect/agentknock"
	"blindpost/shared/dialect/skald"
	"blindpost/shared/gateway/apigw"
	"blindpost/shared/push/provider"
	"blindpost/shared/settings"
)

// MaxFrame is the size in bytes of the largest frame whose base64 encoding fits into an API Gateway message.
const MaxFrame = apigw.MaxMessage / 4 * 3

// Check reports settings that a function needs but lacks, and settings that contradict each other.
// Package settings validates each single value.
func Check(v settings.Values, function settings.Readers) error {
	f := &settings.Faults{Values: v}
	f.Add(
		skald.CheckSettings(v), agentknock.CheckSettings(v), aelos.CheckSettings(v),
		provider.CheckSettings(v, settings.PushAPNsKeyARN, settings.PushFCMAccountARN, settings.PushGatewayTokenARN),
	)
	// With an ingress queue, functions/disconnect only enqueues the event, so it needs no table.
	if function != settings.Disconnect || settings.IngressQueueURL.Of(v) == "" {
		f.When(settings.Table.Of(v) == "", settings.Table, "it must be set")
		f.When(settings.JobsQueueURL.Of(v) == "" && settings.IngressQueueURL.Of(v) == "",
			settings.JobsQueueURL, "either it or %s must be set", settings.IngressQueueURL)
	}
	fronts := settings.Fronts.Of(v)
	for _, address := range fronts {
		err := apigw.CheckFront(address)
		f.When(err != nil, settings.Fronts, "%w", err)
	}
	f.When(len(fronts) > 0 && settings.CallbackSecretARN.Of(v) == "" && settings.CallbackSecretFile.Of(v) == "",
		settings.Fronts, "it needs %s or %s", settings.CallbackSecretARN, settings.CallbackSecretFile)
	f.When(settings.CallbackSecretARN.Of(v) != "" && settings.CallbackSecretFile.Of(v) != "",
		settings.CallbackSecretARN, "it cannot be combined with %s", settings.CallbackSecretFile)
	f.When(settings.AelosSecretARN.Of(v) != "" && settings.AelosSecretFile.Of(v) != "",
		settings.AelosSecretARN, "it cannot be combined with %s", settings.AelosSecretFile)
	f.When(v.IsSet(settings.SNSIOS) && v.IsSet(settings.PushAPNsKeyARN), settings.SNSIOS, "it cannot be combined with %s", settings.PushAPNsKeyARN)
	f.When(v.IsSet(settings.SNSAndroid) && v.IsSet(settings.PushFCMAccountARN), settings.SNSAndroid, "it cannot be combined with %s", settings.PushFCMAccountARN)
	f.When(settings.AelosMaxFrame.Of(v) > MaxFrame, settings.AelosMaxFrame, "it must be at most %d on AWS", MaxFrame)
	return f.Err()
}
