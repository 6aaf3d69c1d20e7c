//go:build unix

// Command emulators runs the four functions on this machine, with emulators of what is
// around them, until it is interrupted: the back end for `blindpost serve --lambda`.
// Nothing is kept. With -sam, below .ci/sam, the functions run in SAM's containers.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"

	"blindpost/internal/test/emulator/localaws"
	"blindpost/internal/util/port"
	"blindpost/shared/settings/secret"
)

const (
	lambdaAddress = "127.0.0.1:3001" // that of sam local start-lambda; mk/aws.mk checks that it is free
	callbackPort  = ":8444"
	// wordFile is where `blindpost serve --lambda` looks for it, started from here.
	wordFile = "blindpost-data/callback-secret"
	// samLog gets what SAM and its functions write, which would scroll the instructions away.
	samLog = "bin/sam.log"
)

var withSAM = flag.Bool("sam", false, "run the functions by sam local start-lambda")

func main() {
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx); err != nil {
		fmt.Fprintln(os.Stderr, err)
		stop()
		os.Exit(1)
	}
}

func run(ctx context.Context) error {
	root, err := os.Getwd()
	if err != nil {
		return err
	}
	name := filepath.Join(root, wordFile)
	if _, err := secret.EnsureFile(name); err != nil {
		return err
	}
	dynamo, err := localaws.StartDynamo(root)
	if err != nil {
		return err
	}
	defer dynamo.Close()
	o := localaws.Options{Dynamo: dynamo, SecretFile: name, Log: os.Stderr, Env: []string{"BLINDPOST_LOG_LEVEL=info"}}
	front := "bin/blindpost serve --listen 127.0.0.1:8443 --lambda http://" + lambdaAddress
	callback := "127.0.0.1" + callbackPort
	if *withSAM {
		if o.SAM, err = localaws.NewSAM(root, lambdaAddress); err != nil {
			return err
		}
		log, err := os.Create(filepath.Join(root, samLog))
		if err != nil {
			return err
		}
		defer log.Close()
		o.Log = log
		fmt.Fprintf(os.Stderr, "== Starting the functions' containers (about 1 minute). SAM and the functions log to %s.\n", samLog)
		o.Fronts = "http://" + o.SAM.Host + callbackPort
		callback = o.SAM.Listen + callbackPort
		front += " --callback-listen " + callback + " --callback-url " + o.Fronts
	} else {
		o.Binaries, o.LambdaAddress, o.Fronts = filepath.Join(root, "bin", "functions-here"), lambdaAddress, "http://"+callback
		fmt.Fprintln(os.Stderr, "building the functions ...")
		if err := localaws.Build(root, o.Binaries); err != nil {
			return err
		}
	}
	stack, err := localaws.Open(o)
	if err != nil {
		return err
	}
	defer stack.Close()
	fmt.Printf("The functions run. In another terminal, start a front that invokes them directly:\n\n  %s\n\n", front)
	if o.SAM == nil || o.SAM.Host == o.SAM.Listen { // otherwise only containers reach the queue's URL
		fmt.Printf("or one that sends the frames through SQS, as API Gateway does:\n\n  %s --lambda-ingress %s\n\n", front, stack.IngressURL)
	}
	if o.SAM != nil {
		fmt.Printf("To invoke one function with a sample event:\n\n  %s\n\n", localaws.SAMPlainInvoke)
		fmt.Printf("To follow the log:\n\n  tail -f %s\n\n", samLog)
	}
	// This is no error, because the front may have been left running while the functions were restarted.
	if port.CheckFree(callback) != nil {
		fmt.Printf("A program already listens on %s, the only address at which the functions call the front. Stop it before you start one.\n\n", callback)
	}
	fmt.Println("Ctrl-C ends it.")
	<-ctx.Done()
	return nil
}
