// Package wiring assembles the relay for Lambda from the settings in the environment and the AWS
// clients, and handles the events of the functions. docs/development/glossary.md defines the terms.
//
// At startup a function reads and validates its settings with [Load], and calls [New] and
// [App.Prepare]. It opens no connection until a request needs one.
//
// # Triggers
//
// Every event enters through [App.Invoke]. Each function has a file of its name, which finds out what
// has triggered the invocation and calls the method for that trigger:
//
//	function    trigger                                       method
//	connect     the $connect route                            handleConnect
//	            an HTTP request                               handleHTTP (http.go)
//	            the schedule                                  warmConnect
//	message     a batch of the ingress queue                  handleIngress
//	            an event straight from a front                handleDirect (direct.go)
//	            a front's report of a frame that it gave up   handleGaveUp
//	            the schedule                                  warmMessage
//	disconnect  the $disconnect or $default route             enqueue, or handleDirect without a queue
//	sweeper     the schedule                                  handleSchedule
//	            a batch of the jobs queue                     handleJobs
//	control     a host's own program                          handleControl
//	reader      a host's own program                          handleControl
//
// The ingress queue is an SQS FIFO queue with one message group for each connection. It carries frames,
// disconnects and jobs. The jobs queue is optional, and takes the jobs that need no order.
//
// # The other files
//
//	app.go         App, and the components: the relay with its table and its adapter to API Gateway
//	settings.go    reads the settings
//	clients.go     the AWS clients
//	prepare.go     the work at startup
//	dialects.go    registers the protocols
//	push.go        chooses the push senders
//	fronts.go      the clients that post through binary fronts
//	webapp.go      serves the web app
//	brake.go       runs the spending brake
//	metrics.go     writes the dashboard's metrics
//	requestlog.go  adds the request id to log lines
package wiring
