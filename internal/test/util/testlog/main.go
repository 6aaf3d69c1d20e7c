// Command testlog turns the output of `go test -json` back into text, and prints each failure as soon as its test ends.
// With -v it prints all output, as `go test -v` does. .ci/go runs it, and says why.
//
// It imports only the standard library, so that it still runs when the rest of the tree does not compile.
package main

import (
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"
)

func main() {
	verbose := flag.Bool("v", false, "print the output of all tests")
	flag.Parse()
	// At CI's deadline, go test and this program get TERM together. This one reads on to the end of its input, so
	// that it can name the tests that were running.
	signal.Ignore(syscall.SIGTERM)
	if err := convert(os.Stdout, os.Stdin, *verbose); err != nil {
		fmt.Fprintln(os.Stderr, "testlog:", err)
		os.Exit(1)
	}
}
