// Command aelos shows a boat's instruments ashore, end-to-end encrypted. The boat reads Signal K deltas from its
// standard input, one to a line, and the viewer prints the readings.
//
// Each end creates its own key, which prints the public key for the other end:
//
//	aelos key boat.key
//	aelos key ana.key
//
// Whoever has the relay's secret mints the tokens. A boat's lasts a day and a viewer's an hour, so repeat this from a
// timer. Each end reads its token file at every dial.
//
//	aelos token aelos.secret marina petrel >boat.token
//	aelos token aelos.secret marina petrel ana >ana.token
//
// Then run both ends:
//
//	instruments | aelos boat wss://relay.example/v1/aelos boat.token boat.key ANAS-PUBLIC-KEY
//	aelos view wss://relay.example/v1/aelos ana.token ana.key BOATS-PUBLIC-KEY
//
// The boat discards its input while nobody watches, so start the viewer first to see the readings of a file. A viewer
// that joins late misses a value that was sent once, such as an anchor alarm.
//
// A delta whose context is not vessels.self counts only after a hello line has named it, as in {"self":"CONTEXT"}.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"

	"blindpost/shared/client/aelos"
)

const usage = `Usage: aelos key KEY-FILE
       aelos token SECRET-FILE ORG BOAT [USER]
       aelos boat [FLAGS] URL TOKEN-FILE KEY-FILE VIEWER-PUBLIC-KEY...
       aelos view [FLAGS] URL TOKEN-FILE KEY-FILE BOAT-PUBLIC-KEY

Flags:
  -base64   for API Gateway, whose URL is wss://HOST/prod?p=/v1/aelos
  -ca FILE  trust this certificate, such as tls/localhost.crt in the relay's data directory
  -json     view: print each snapshot as one line of JSON`

var errUsage = errors.New("wrong arguments")

func main() {
	err := errUsage
	if len(os.Args) > 1 {
		err = run(os.Args[1], os.Args[2:])
	}
	if errors.Is(err, errUsage) {
		fmt.Fprintln(os.Stderr, usage)
		os.Exit(2)
	}
	if err != nil {
		log.Fatal(err)
	}
}

func run(command string, args []string) error {
	flags := flag.NewFlagSet(command, flag.ExitOnError)
	flags.Usage = func() { fmt.Fprintln(os.Stderr, usage) }
	base64 := flags.Bool("base64", false, "")
	caFile := flags.String("ca", "", "")
	asJSON := flags.Bool("json", false, "")
	_ = flags.Parse(args) // it exits after an error
	args = flags.Args()

	switch {
	case command == "key" && len(args) == 1:
		return printPublicKey(args[0])
	case command == "token" && len(args) == 3:
		return printToken(args[0], boatClaims(args[1], args[2]))
	case command == "token" && len(args) == 4:
		return printToken(args[0], viewerClaims(args[1], args[2], args[3]))
	case command == "boat" && len(args) >= 4, command == "view" && len(args) == 4: // these run below
	default:
		return errUsage
	}

	keys, err := loadKeys(args[2])
	if err != nil {
		return err
	}
	others, err := parsePublicKeys(args[3:])
	if err != nil {
		return err
	}
	client, err := clientThatTrusts(*caFile)
	if err != nil {
		return err
	}
	r := relay{url: args[0], tokenFile: args[1], options: aelos.DialOptions{Client: client, Base64: *base64}, log: log.Default()}
	if command == "boat" {
		return publish(context.Background(), r, keys, others, os.Stdin)
	}
	show := printReadings
	if *asJSON {
		show = printJSON
	}
	return view(context.Background(), r, keys, others[0], show)
}
