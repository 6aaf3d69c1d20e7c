// Command connect is the Lambda function that admits a connection: the $connect route.
//
// Its handler is in ../internal/wiring/connect.go.
package main

import (
	"blindpost/functions/internal/start"
	"blindpost/functions/internal/wiring"
)

func main() { start.Function(wiring.Connect) }
