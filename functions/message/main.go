// Command message is the Lambda function that handles the events of each connection in their order. Its triggers are:
//
//   - a batch of frames, disconnects and jobs from the ingress queue (handleIngress)
//   - a frame that a front passes to it directly (handleDirect)
//   - a binary front's report that it has given up on a frame (handleGaveUp)
//   - the schedule, which keeps two processes warm (warmMessage)
//
// ../../shared/lambda/wiring/message.go passes each event to the method in parentheses.
package main

import (
	"blindpost/shared/lambda/start"
	"blindpost/shared/lambda/wiring"
)

func main() { start.Function(wiring.Message) }
