// Command sweeper is the Lambda function that does what is due when the schedule calls it, and runs the jobs of the jobs queue, if there is one.
//
// Its handler is in ../internal/wiring/sweeper.go.
package main

import (
	"blindpost/functions/internal/start"
	"blindpost/functions/internal/wiring"
)

func main() { start.Function(wiring.Sweeper) }
