package sns

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"

	awssns "github.com/aws/aws-sdk-go-v2/service/sns"
	"github.com/aws/smithy-go"

	"blindpost/shared/base/awsclient"
	"blindpost/shared/push"
)

// withoutWriteTo makes the client read the whole response: a push that was published and
// seems to have failed would be published again.
func withoutWriteTo(o *awssns.Options) { o.HTTPClient = awsclient.WithoutWriteTo(o.HTTPClient) }

// delivery is one push on its way.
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
	recreated, repaired := false, false
	for {
		arn := d.known(d.key)
		if arn == "" {
			var err error
			if arn, err = d.endpoint(ctx); err != nil {
				return err
			}
			d.remember(d.key, arn)
		}
		d.in.TargetArn = &arn
		_, err := d.api.Publish(ctx, d.in, withoutWriteTo)
		switch code := codeOf(err); {
		case err == nil:
			return nil
		case (isDeleted(err) || ofAnother(err)) && !recreated:
			recreated = true
			d.forget(d.key)
		case code == "EndpointDisabled" && !repaired:
			repaired = true
			if arn, err = d.repair(ctx, arn); err != nil {
				return err
			}
			d.remember(d.key, arn)
		case code == "EndpointDisabled", ofAnother(err):
			d.forget(d.key)
			return push.ErrTokenGone
		default:
			return describe("Publish", err)
		}
	}
}

// endpoint finds or creates the endpoint of the token, and makes it usable.
func (d *delivery) endpoint(ctx context.Context) (string, error) {
	arn, err := d.find(ctx)
	if errors.Is(err, errOtherAttributes) {
		return d.repair(ctx, arn)
	}
	return arn, err
}

// errOtherAttributes says that the token has an endpoint with other attributes: it is
// disabled, or another program created it.
var errOtherAttributes = errors.New("the endpoint has other attributes")

// find finds or creates the endpoint of the token. With errOtherAttributes it returns it too.
func (d *delivery) find(ctx context.Context) (string, error) {
	out, err := d.api.CreatePlatformEndpoint(ctx, &awssns.CreatePlatformEndpointInput{
		PlatformApplicationArn: &d.app.arn, Token: &d.key.token,
	}, withoutWriteTo)
	if err == nil {
		if out.EndpointArn == nil || *out.EndpointArn == "" {
			return "", errors.New("SNS made an endpoint without an ARN")
		}
		return *out.EndpointArn, nil
	}
	if codeOf(err) != "InvalidParameter" {
		return "", describe("CreatePlatformEndpoint", err)
	}
	if arn := existing(err); arn != "" {
		return arn, errOtherAttributes
	}
	if aboutToken(err) {
		return "", push.ErrTokenGone // it is malformed, or a newer one has taken its place
	}
	return "", describe("CreatePlatformEndpoint", err)
}

// repair makes an endpoint usable for our token. It returns another one if SNS says that the
// token has that.
func (d *delivery) repair(ctx context.Context, arn string) (string, error) {
	out, err := d.api.GetEndpointAttributes(ctx, &awssns.GetEndpointAttributesInput{EndpointArn: &arn}, withoutWriteTo)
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
		if _, err := d.api.DeleteEndpoint(ctx, &awssns.DeleteEndpointInput{EndpointArn: &arn}, withoutWriteTo); err != nil {
			d.log.WarnContext(ctx, "failed to delete the endpoint of a dead token", "error", describe("DeleteEndpoint", err))
		}
		return "", push.ErrTokenGone
	}
	_, err = d.api.SetEndpointAttributes(ctx, &awssns.SetEndpointAttributesInput{
		EndpointArn: &arn,
		Attributes:  map[string]string{"Token": d.key.token, "Enabled": "true"},
	}, withoutWriteTo)
	switch {
	case err == nil, isDeleted(err):
		return arn, nil
	case existing(err) != "" && existing(err) != arn:
		return existing(err), nil
	case aboutToken(err):
		return "", push.ErrTokenGone
	default:
		return "", describe("SetEndpointAttributes", err)
	}
}

var existingEndpoint = regexp.MustCompile(`(?i)Endpoint (arn:[^ ]+:endpoint/[^ ]+) (?:already exists|is already registered)`)

// existing is the endpoint that SNS names in an error, because the token has it already, or
// because it has another token.
func existing(err error) string {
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

// aboutToken reports whether SNS finds fault with the token. Its messages are not documented,
// so their capitals do not count.
func aboutToken(err error) bool {
	return codeOf(err) == "InvalidParameter" && strings.Contains(strings.ToLower(messageOf(err)), "token")
}

// ofAnother reports whether SNS says that an endpoint has another token than ours, because a
// newer token has taken its place.
func ofAnother(err error) bool {
	return aboutToken(err) && strings.Contains(strings.ToLower(messageOf(err)), "different token")
}

// codeOf is the code of an error, "" without an answer. SNS and its client differ in the
// suffix.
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

// advice is what the operator has to do about a code that only the operator can do something
// about; "" for others.
func advice(action, code string) string {
	switch {
	case code == "PlatformApplicationDisabled":
		return "the platform application is disabled: give it credentials that APNs or FCM takes, and enable it again"
	case code == "AuthorizationError":
		return "the role of the sweeper may not do this with the platform application"
	case action == "CreatePlatformEndpoint" && (code == "NotFound" || code == "InvalidParameter"):
		return "check sns-ios-arn and sns-android-arn: there must be such a platform application in this region"
	}
	return ""
}
