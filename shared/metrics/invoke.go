package metrics

import (
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Invoke records the metrics of a front: a WebSocket server that forwards its events to the Lambda functions
// (package gateway/remote/invoke). These metrics exist only after a call of [Metrics.Invoke].
type Invoke struct {
	calls        *family[prometheus.Counter]
	seconds      *family[prometheus.Observer]
	callbacks    *family[prometheus.Counter]
	callbackTime *family[prometheus.Observer]
}

var (
	invoked         = newSet("connect", "message", "disconnect", "http", "ingress")
	invokeResults   = newSet("ok", "throttled", "function_error", "bad_answer", "timeout", "unreachable")
	callbackMethods = newSet("POST", "GET", "DELETE")
	callbackStatus  = newSet("200", "202", "204", "400", "403", "404", "405", "410", "411", "413", "429", "500")

	// invokeBuckets range from a warm function in the same region to the timeout of API Gateway.
	invokeBuckets = []float64{.01, .025, .1, .25, 1, 5, 30}
)

// Invoke makes the observer. It must be called at most once.
func (m *Metrics) Invoke() *Invoke {
	r := m.registry
	i := &Invoke{
		calls:        counters(r, "invocations_total", "Calls of the AWS functions and of the ingress queue.", []string{"function", "result"}, invoked, invokeResults),
		seconds:      newFamily(histogram(r, "invocation_seconds", "Duration of calls to the AWS functions and the ingress queue.", invokeBuckets, "function"), invoked),
		callbacks:    counters(r, "callbacks_total", "Callbacks from the functions to the connections API.", []string{"method", "status"}, callbackMethods, callbackStatus),
		callbackTime: newFamily(histogram(r, "callback_seconds", "Time taken to answer a callback.", workBuckets, "method"), callbackMethods),
	}
	i.calls.createAll()
	i.callbacks.createAll()
	i.seconds.createAll()
	i.callbackTime.createAll()
	return i
}

// Invoked counts a call from the front to a function.
func (i *Invoke) Invoked(function, result string, took time.Duration) {
	i.calls.with(function, result).Inc()
	i.seconds.with(function).Observe(took.Seconds())
}

// Called counts a callback from a function to the front.
func (i *Invoke) Called(method string, status int, took time.Duration) {
	i.callbacks.with(method, strconv.Itoa(status)).Inc()
	i.callbackTime.with(method).Observe(took.Seconds())
}
