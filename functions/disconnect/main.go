// Command disconnect is the Lambda function that reports the end of a connection. Its triggers are:
//
//   - the $disconnect route of the WebSocket API, or the same event from a binary front
//   - the $default route, which carries frames, if the setting frame-function is on
//
// ../../shared/lambda/wiring/disconnect.go puts either event into the ingress queue (enqueue), or handles it at once if there
// is no such queue (handleDirect).
package main

import (
	"blindpost/shared/lambda/start"
	"blindpost/shared/lambda/wiring"
)

func main() { start.Function(wiring.Disconnect) }
