// Command message is the Lambda function that handles the events of each connection in their order: frames, its end, and
// jobs that belong to it. They come from the ingress queue, or straight from the $default route.
//
// Its handler is in ../internal/wiring/message.go.
package main

import (
	"blindpost/functions/internal/start"
	"blindpost/functions/internal/wiring"
)

func main() { start.Function(wiring.Message) }
