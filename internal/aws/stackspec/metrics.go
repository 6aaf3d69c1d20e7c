package stackspec

import (
	"maps"
	"slices"
)

// MetricsVariable is the environment variable in which the stack passes the setting metrics-namespace. It lacks the
// prefix of settings, and keeps this name because deployed stacks have it.
const MetricsVariable = "METRICS_NAMESPACE"

// The metrics that the functions publish for the dashboard. They have no dimensions, because CloudWatch charges for
// each combination.
const (
	MessagesStored        = "MessagesStored"        // accepted for delivery now or later, except for Agentknock's responses
	MessagesDelivered     = "MessagesDelivered"     // stored messages that the recipient has confirmed
	LiveMessagesDelivered = "LiveMessagesDelivered" // passed on to a connected recipient
	MessagesDropped       = "MessagesDropped"       // refused, or deleted undelivered; without refusals by a quota, and without Agentknock
)

// Metrics lists every metric that the functions publish. Tests compare it with what they count, and with the bill.
func Metrics() []string {
	return slices.Concat(MessageMetrics(), slices.Sorted(maps.Values(PushMetrics)))
}

// MessageMetrics lists the metrics of messages.
func MessageMetrics() []string {
	return []string{MessagesStored, MessagesDelivered, LiveMessagesDelivered, MessagesDropped}
}

// PushMetrics maps each result of push.ResultOf to the metric that counts it.
var PushMetrics = map[string]string{
	"ok":             "PushesSent",
	"token_gone":     "PushesTokenGone",
	"not_configured": "PushesNotConfigured",
	"failed":         "PushesFailed",
	"refused":        "PushesRefused",
	"suspended":      "PushesSuspended",
	"invalid":        "PushesInvalid",
}
