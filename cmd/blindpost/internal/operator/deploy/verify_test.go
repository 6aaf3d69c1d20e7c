//go:build !noaws

package deploy

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/internal/aws/awsstack"
)

// refusingAccount refuses one action of CloudFormation for a while, and always throttles the list of the stack's resources.
// It answers in memory, so that a test can use a synthetic clock.
type refusingAccount struct {
	action, code string
	until        time.Time
}

func (a refusingAccount) Do(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	action := r.FormValue("Action")
	answer := func(result string) {
		fmt.Fprintf(w, "<%sResponse><%[1]sResult>%s</%[1]sResult></%[1]sResponse>", action, result)
	}
	refuse := func(code string) {
		w.WriteHeader(http.StatusBadRequest)
		fmt.Fprintf(w, "<ErrorResponse><Error><Code>%s</Code><Message>refused</Message></Error></ErrorResponse>", code)
	}
	switch {
	case action == a.action && time.Now().Before(a.until):
		refuse(a.code)
	case action == "DescribeStacks":
		answer("<Stacks><member><StackStatus>CREATE_COMPLETE</StackStatus></member></Stacks>")
	case action == "GetTemplate":
		answer("<TemplateBody>{}</TemplateBody>")
	default:
		refuse("Throttling")
	}
	return w.Result(), nil
}

// verifyIn runs `aws verify`, and returns what it has printed.
func verifyIn(ctx context.Context, account refusingAccount) (string, error) {
	config := aws.Config{Region: "eu-central-1", Credentials: aws.AnonymousCredentials{}, HTTPClient: account}
	session := &Session{signedIn: signedIn{awsstack.Account{Config: config}}}
	var screen strings.Builder
	err := request{Session: session}.runVerify(ctx, cli.Env{Stdout: &screen})
	return screen.String(), err
}

func TestVerifyRepeatsItsFirstRead(t *testing.T) {
	const oneAttempt = 20 * time.Second        // with the SDK's own retries
	const checked = "a check above has failed" // the checks have run, and cannot pass in this account
	const late = defaultVerifyTimeout - time.Second
	unverified := errUnverified.Error()
	for name, c := range map[string]struct {
		action, code string
		lasts, waits time.Duration
		want         string
	}{
		"a throttle that ends":       {action: "DescribeStacks", code: "Throttling", lasts: time.Minute, waits: time.Minute + defaultVerifyTimeout, want: checked},
		"a throttle of the template": {action: "GetTemplate", code: "Throttling", lasts: time.Minute, waits: time.Minute + defaultVerifyTimeout, want: checked},
		"a throttle that ends late":  {action: "DescribeStacks", code: "Throttling", lasts: late, waits: late + defaultVerifyTimeout, want: checked},
		"a throttle that lasts":      {action: "DescribeStacks", code: "Throttling", lasts: time.Hour, waits: defaultVerifyTimeout, want: unverified},
		"a denial":                   {action: "DescribeStacks", code: "AccessDenied", lasts: time.Hour, want: unverified},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				screen, err := verifyIn(t.Context(), refusingAccount{c.action, c.code, began.Add(c.lasts)})
				if err == nil || !strings.Contains(err.Error(), c.want) || !strings.Contains(screen, c.code) {
					t.Errorf("runVerify = %v, want %q, and the cause %s in:\n%s", err, c.want, c.code, screen)
				}
				if took := time.Since(began); took < c.waits || took > c.waits+2*oneAttempt {
					t.Errorf("runVerify took %s, want %s and at most one more attempt of the read and of the checks", took, c.waits)
				}
			})
		})
	}
}

func TestCtrlCEndsTheRepetitionOfTheFirstRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, interrupt := context.WithCancel(t.Context())
		time.AfterFunc(30*time.Second, interrupt)
		if _, err := verifyIn(ctx, refusingAccount{"DescribeStacks", "Throttling", time.Now().Add(time.Hour)}); !errors.Is(err, context.Canceled) {
			t.Errorf("runVerify = %v, want %v", err, context.Canceled)
		}
	})
}
