// Command bundle is all four functions in one program, which `blindpost aws deploy` carries. Lambda passes the
// function's handler setting in _HANDLER, and that selects the function.
package main

import (
	"fmt"
	"os"

	"blindpost/shared/lambda/start"
	"blindpost/shared/lambda/wiring"
)

func main() {
	switch f := wiring.Function(os.Getenv("_HANDLER")); f {
	case wiring.Connect, wiring.Message, wiring.Disconnect, wiring.Sweeper, wiring.Control, wiring.Reader:
		start.Function(f)
	default:
		fmt.Fprintf(os.Stderr, "the handler is %q: it must be connect, message, disconnect, sweeper, control or reader\n", f)
		os.Exit(1)
	}
}
