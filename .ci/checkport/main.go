// Command checkport fails with advice if one of the addresses in its arguments is taken. It imports nothing of AWS, so
// that it compiles in a moment.
package main

import (
	"fmt"
	"os"

	"blindpost/internal/util/port"
)

func main() {
	for _, address := range os.Args[1:] {
		if err := port.CheckFree(address); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
	}
}
