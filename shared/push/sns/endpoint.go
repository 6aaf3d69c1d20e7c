package sns

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"

	awssns "github.com/aws/aws-sdk-go-v2/service/sns"
	"github.com/aws/smithy-go"

	"blindpost/shared/push"
)

// callTimeout limits one call of SNS, with the SDK's retries. Three attempts at a hanging SNS would occupy one of the
// sweeper's two invocations for half a minute, while Web Push and the timers wait. The first call that times out ends
// the push, and the relay retries it.
//
// The limit is not shared by the calls of a push. A slow SNS takes 8 s to return the endpoint, and then publishes, but
// has only 2 s left for its answer. The retry would ring the phone again.
const callTimeout = 10 * time.Second

// call makes one call of SNS.
func call[In, Out any](ctx context.Context, action func(context.Context, In, ...func(*awssns.Options)) (Out, error), in In) (Out, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	return action(ctx, in)
}

// delivery holds the state of one push while it is being sent.
type delivery struct {
	*Sender
	api API
	app app
	key endpointKey
	in  *awssns.PublishInput
}

// run publishes the push. It creates the endpoint again at most once, if it was deleted or has
// another token, and repairs it at most once, if it was disabled.
func (d *delivery) run(ctx context.Context) error {
	recreated := false
	repaired := false
	for {
		arn := d.cachedEndpoint(d.key)
		if arn == "" {
			var err error
			if arn, err = d.endpoint(ctx); err != nil {
				return err
			}
			d.remember(d.key, arn)
		}
		d.in.TargetArn = &arn
		_, err := call(ctx, d.api.Publish, d.in)
		switch code := codeOf(err); {
		case err == nil:
			return nil
		case (isDeleted(err) || hasOtherToken(err)) && !recreated:
			recreated = true
			d.forget(d.key)
		case code == "EndpointDisabled" && !repaired:
			repaired = true
			if arn, err = d.repair(ctx, arn); err != nil {
				return err
			}
			d.remember(d.key, arn)
		case code == "EndpointDisabled", hasOtherToken(err):
			d.forget(d.key)
			return push.ErrTokenGone
		default:
			return describe("Publish", err)
		}
	}
}

// endpoint finds or creates the endpoint of the token, and makes it usable.
func (d *delivery) endpoint(ctx context.Context) (string, error) {
	arn, err := d.findOrCreate(ctx)
	if errors.Is(err, errOtherAttributes) {
		return d.repair(ctx, arn)
	}
	return arn, err
}

// errOtherAttributes says that the token has an endpoint with other attributes: it is
// disabled, or another program created it.
var errOtherAttributes = errors.New("the endpoint has other attributes")

// findOrCreate returns the ARN of the token's SNS platform endpoint, which it creates if necessary. It also
// returns the ARN together with errOtherAttributes.
func (d *delivery) findOrCreate(ctx context.Context) (string, error) {
	out, err := call(ctx, d.api.CreatePlatformEndpoint, &awssns.CreatePlatformEndpointInput{
		PlatformApplicationArn: &d.app.arn, Token: &d.key.token,
	})
	if err == nil {
		if out.EndpointArn == nil || *out.EndpointArn == "" {
			return "", errors.New("SNS made an endpoint without an ARN")
		}
		return *out.EndpointArn, nil
	}
	if codeOf(err) != "InvalidParameter" {
		return "", describe("CreatePlatformEndpoint", err)
	}
	if arn := endpointInError(err); arn != "" {
		return arn, errOtherAttributes
	}
	if isTokenError(err) {
		return "", push.ErrTokenGone // it is malformed, or a newer one has taken its place
	}
	return "", describe("CreatePlatformEndpoint", err)
}

// repair makes an endpoint usable for our token. It returns the ARN to use, which differs from arn
// if SNS says that the token belongs to another endpoint.
func (d *delivery) repair(ctx context.Context, arn string) (string, error) {
	out, err := call(ctx, d.api.GetEndpointAttributes, &awssns.GetEndpointAttributesInput{EndpointArn: &arn})
	if isDeleted(err) {
		return arn, nil // Publish will fail in the same way, and run creates it again
	}
	if err != nil {
		return "", describe("GetEndpointAttributes", err)
	}
	enabled := out.Attributes["Enabled"] == "true"
	if strings.EqualFold(out.Attributes["Token"], d.key.token) { // tokens of APNs are hex
		if enabled {
			return arn, nil
		}
		d.forget(d.key)
		if _, err := call(ctx, d.api.DeleteEndpoint, &awssns.DeleteEndpointInput{EndpointArn: &arn}); err != nil {
			d.log.WarnContext(ctx, "failed to delete the endpoint of a dead token", "error", describe("DeleteEndpoint", err))
		}
		return "", push.ErrTokenGone
	}
	_, err = call(ctx, d.api.SetEndpointAttributes, &awssns.SetEndpointAttributesInput{
		EndpointArn: &arn,
		Attributes:  map[string]string{"Token": d.key.token, "Enabled": "true"},
	})
	switch {
	case err == nil, isDeleted(err):
		return arn, nil
	case endpointInError(err) != "" && endpointInError(err) != arn:
		return endpointInError(err), nil
	case isTokenError(err):
		return "", push.ErrTokenGone
	default:
		return "", describe("SetEndpointAttributes", err)
	}
}

var existingEndpoint = regexp.MustCompile(`(?i)Endpoint (arn:[^ ]+:endpoint/[^ ]+) (?:already exists|is already registered)`)

// endpointInError returns the endpoint ARN that an SNS error quotes, or "". SNS quotes one if the token is
// already registered with that endpoint, or if the endpoint has another token.
func endpointInError(err error) string {
	if m := existingEndpoint.FindStringSubmatch(messageOf(err)); m != nil {
		return m[1]
	}
	return ""
}

// isDeleted reports whether SNS says that an endpoint does not exist. Most reports say that Publish answers
// so with InvalidParameter, and one says NotFound.
func isDeleted(err error) bool {
	if codeOf(err) == "InvalidParameter" {
		return strings.Contains(strings.ToLower(messageOf(err)), "no endpoint found")
	}
	return codeOf(err) == "NotFound"
}

// isTokenError reports whether SNS rejected the token. Its messages are undocumented, so the match
// ignores case.
func isTokenError(err error) bool {
	return codeOf(err) == "InvalidParameter" && strings.Contains(strings.ToLower(messageOf(err)), "token")
}

// hasOtherToken reports whether SNS says that an endpoint has another token than ours, because a
// newer token has taken its place.
func hasOtherToken(err error) bool {
	return isTokenError(err) && strings.Contains(strings.ToLower(messageOf(err)), "different token")
}

// codeOf returns the error code of an SNS response, or "" if there was no response. It strips the
// suffix "Exception", on which SNS and the SDK disagree.
func codeOf(err error) string {
	var api smithy.APIError
	if !errors.As(err, &api) {
		return ""
	}
	return strings.TrimSuffix(api.ErrorCode(), "Exception")
}

func messageOf(err error) string {
	var api smithy.APIError
	if !errors.As(err, &api) {
		return ""
	}
	return api.ErrorMessage()
}

// describe makes an error without the message of SNS, which may quote our request.
func describe(action string, err error) error {
	code := codeOf(err)
	switch advice := advice(action, code); {
	case code == "":
		return fmt.Errorf("no answer from SNS to %s: %w", action, err)
	case advice != "":
		return &push.Failure{Cause: push.Refused, Provider: "SNS", Reason: code, Advice: advice}
	}
	return fmt.Errorf("SNS answered %s with %s", action, code)
}

// advice returns what the operator must do about an error code, or "" if the error does not need
// the operator.
func advice(action, code string) string {
	switch {
	case code == "PlatformApplicationDisabled":
		return "the platform application is disabled: give it credentials that APNs or FCM accepts, and enable it again"
	case code == "AuthorizationError":
		return "the role of the function that pushes (message, or sweeper with a jobs queue) is not allowed to perform this action on the platform application"
	case action == "CreatePlatformEndpoint" && (code == "NotFound" || code == "InvalidParameter"):
		return "check sns-ios-arn and sns-android-arn: the platform application must exist in this region"
	}
	return ""
}
