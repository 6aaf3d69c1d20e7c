// Command connect is the Lambda function that accepts or refuses connections, and serves HTTP. Its triggers are:
//
//   - the $connect route of the WebSocket API, or the same event from a binary front (handleConnect)
//   - an HTTP request for the web app or for Agentknock's endpoints (handleHTTP)
//   - the schedule, which keeps a process warm (warmConnect)
//
// ../../shared/lambda/wiring/connect.go passes each event to the method in parentheses.
package main

import (
	"blindpost/shared/lambda/start"
	"blindpost/shared/lambda/wiring"
)

func main() { start.Function(wiring.Connect) }
