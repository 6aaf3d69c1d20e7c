package ask

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"
	"time"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/computer/askcmd"
	"blindpost/cmd/blindpost/internal/computer/daemon/ipc"
)

// sender is what ask and notify have in common: one text, one picture, the flags of its delivery, and --json.
type sender struct {
	*askcmd.Command
	*askcmd.Delivery
	json bool
	// picturePath is the value of --picture.
	picturePath string
}

func newSender(e cli.Env, name, about string, timeout time.Duration, timeoutUsage string) *sender {
	s := &sender{Command: askcmd.New(e, name, "[flags] [--] TEXT", about)}
	s.Delivery = s.DeliveryFlags(timeout, timeoutUsage)
	s.BoolVar(&s.json, "json", false, "print the outcome as one line of JSON")
	s.Func("picture", "JPEG or PNG `file` to show, scaled down and without its metadata; - reads it from standard input", s.setPicturePath)
	return s
}

var (
	errEmptyText = errors.New("the text is empty")
	errNoText    = errors.New("the text is missing; - reads it from standard input")
)

// parseText reads the flags and the one text. A dash stands for standard input, but not behind "--": a text from a
// variable stays text.
func (s *sender) parseText(args []string) (text string, fromInput bool, _ error) {
	words, literal, err := s.ParseSplit(args)
	all := slices.Concat(words, literal)
	switch {
	case errors.Is(err, cli.ErrUnknownFlag) && !slices.Contains(args, "--"):
		return "", false, fmt.Errorf("%w (a text that begins with a dash must come after --)", err)
	case err != nil:
		return "", false, err
	case len(all) > 1:
		return "", false, fmt.Errorf("expected one text, but got %d: put it in quotes", len(all))
	case len(all) == 0:
		return "", false, errNoText
	case strings.TrimSpace(all[0]) == "":
		return "", false, errEmptyText
	case slices.Contains(words, "-") && s.picturePath == "-":
		return "", false, errPictureHasInput
	}
	return all[0], slices.Contains(words, "-"), nil
}

// outcome is what --json prints.
type outcome struct {
	Status     string        `json:"status"`
	Answer     *string       `json:"answer,omitempty"`
	Reason     string        `json:"reason,omitempty"`
	Phone      string        `json:"phone,omitempty"`
	ApprovedBy []string      `json:"approved_by,omitempty"`
	Cut        bool          `json:"cut,omitempty"`
	Error      string        `json:"error,omitempty"`
	Unknown    bool          `json:"unknown,omitempty"`
	Warnings   []ipc.Warning `json:"warnings,omitempty"`
}

func (s *sender) printOutcome(o outcome) error {
	o.Warnings = s.Warnings
	return askcmd.PrintJSON(s.Env.Stdout, o)
}

var failureNames = map[int]string{statusMisuse: "misuse", statusTimedOut: "timeout", statusFailed: "failed", statusInterrupted: "interrupted"}

// failed prints an error, also as JSON if that was asked for, and returns status.
func (s *sender) failed(status int, err error) int {
	if s.json && !errors.Is(err, flag.ErrHelp) {
		o := outcome{Status: failureNames[status], Error: err.Error(), Unknown: errors.Is(err, ipc.ErrUnknown)}
		if f, ok := errors.AsType[*ipc.Failure](err); ok {
			o.ApprovedBy = f.Approvers
		}
		_ = s.printOutcome(o) // the status says it too
	}
	return s.Fail(status, err)
}

// misused ends a command that could not read its arguments or its input.
func (s *sender) misused(ctx context.Context, err error) int {
	if ctx.Err() != nil {
		return s.failed(statusInterrupted, context.Cause(ctx))
	}
	return s.failed(statusMisuse, err)
}

// failureStatus is the exit status for the error of a call.
func failureStatus(ctx context.Context, err error) int {
	switch {
	case ctx.Err() != nil:
		return statusInterrupted
	case errors.Is(err, ipc.ErrTimeout):
		return statusTimedOut
	case errors.Is(err, ipc.ErrTooLarge), errors.Is(err, ipc.ErrInvalid):
		return statusMisuse
	}
	return statusFailed
}
