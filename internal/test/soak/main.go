// Command soak repeats the tests of the packages in its arguments for a given time, to find rare races. It prints each
// failure with its rate and the command that repeats it. `make soak` runs it.
package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"time"
)

func main() {
	duration := flag.Duration("time", time.Minute, "the time after which no further run begins")
	atOnce := flag.Int("p", 1, "the number of packages that run at once")
	flag.Parse()
	if flag.NArg() == 0 || *atOnce < 1 {
		fmt.Fprintln(os.Stderr, "usage: soak [-time DURATION] [-p NUMBER] PACKAGE...")
		os.Exit(2)
	}
	ctx, cancel := context.WithTimeout(context.Background(), *duration)
	s := soak{goCommand: cmp.Or(os.Getenv("GO"), "go"), seed: rand.Int32, tally: newTally(os.Stdout)}
	s.repeat(ctx, flag.Args(), *atOnce)
	cancel()
	if !s.tally.report(flag.Args()) {
		os.Exit(1)
	}
}
