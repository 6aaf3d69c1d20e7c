package awsstack

import (
	"errors"
	"fmt"

	"github.com/aws/smithy-go"
)

// Failure wraps an AWS error as "failed to <what>", without its request ids. It returns nil if err is nil.
func Failure(what string, err error) error {
	if err == nil {
		return nil
	}
	if refusal, ok := errors.AsType[smithy.APIError](err); ok {
		err = shortError{refusal, err}
	}
	return fmt.Errorf("failed to %s: %w", what, err)
}

type shortError struct {
	smithy.APIError
	whole error // it has the HTTP status, which shows a temporary fault
}

func (e shortError) Unwrap() error { return e.whole }

func (e shortError) Error() string { return e.ErrorCode() + ": " + e.ErrorMessage() }

// HasCode reports whether AWS has answered with this error code.
func HasCode(err error, code string) bool {
	refusal, ok := errors.AsType[smithy.APIError](err)
	return ok && refusal.ErrorCode() == code
}
