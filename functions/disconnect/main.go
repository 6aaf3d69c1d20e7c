// Command disconnect is the Lambda function that reports the end of a connection: the $disconnect route. With the
// setting frame-function it also queues the frames of the $default route.
//
// Its handler is in ../internal/wiring/disconnect.go.
package main

import (
	"blindpost/functions/internal/start"
	"blindpost/functions/internal/wiring"
)

func main() { start.Function(wiring.Disconnect) }
