package apigw

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	awsclient "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/smithy-go"

	"blindpost/shared/gateway"
)

// apiError is an unexpected response from @connections. It never quotes the response's message.
type apiError struct {
	status int
	code   string
}

func (e *apiError) Error() string {
	if e.code == "" {
		return fmt.Sprintf("API Gateway answered with status %d", e.status)
	}
	return fmt.Sprintf("API Gateway answered with status %d, %s", e.status, e.code)
}

// withPermission adds the permission that a call of @connections needs, if API Gateway has denied the call.
func withPermission(err error, method string) error {
	refusal, ok := errors.AsType[*apiError](err)
	if !ok || refusal.status != http.StatusForbidden {
		return err
	}
	return fmt.Errorf("%w: the caller must have execute-api:ManageConnections on the stage's %s/@connections/*", err, method)
}

// classify implements target. It maps an SDK error to an error of package gateway where one fits, and
// reports whether a retry may help.
func (apiTarget) classify(_ context.Context, err error) (again bool, _ error) {
	for _, final := range []error{context.Canceled, context.DeadlineExceeded, gateway.ErrTooLarge, errNotUTF8} {
		if errors.Is(err, final) {
			return false, err
		}
	}
	var code string
	if api, ok := errors.AsType[smithy.APIError](err); ok {
		code = api.ErrorCode()
	}
	status := 0
	if response, ok := errors.AsType[*awsclient.ResponseError](err); ok {
		status = response.HTTPStatusCode()
	}
	switch {
	case status == http.StatusGone || code == "GoneException":
		return false, gateway.ErrGone
	case status == http.StatusRequestEntityTooLarge || code == "PayloadTooLargeException":
		return false, gateway.ErrTooLarge
	case status == http.StatusBadRequest && code == "BadRequestException":
		// The id is malformed. Other errors with this status are about the signature and
		// credentials, not about the connection.
		return false, gateway.ErrGone
	case status == http.StatusTooManyRequests || code == "LimitExceededException" || status >= 500:
		return true, &apiError{status, code}
	case status != 0:
		return false, &apiError{status, code}
	case code != "":
		return false, fmt.Errorf("API Gateway answered with %s", code)
	default:
		return true, err // no answer at all
	}
}
