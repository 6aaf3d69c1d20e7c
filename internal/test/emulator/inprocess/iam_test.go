package inprocess

import (
	"errors"
	"testing"

	awssns "github.com/aws/aws-sdk-go-v2/service/sns"
	"github.com/aws/smithy-go"

	"blindpost/shared/lambda/wiring"
	"blindpost/shared/table"
)

func TestCallsNeedAGrant(t *testing.T) {
	const aelosARN = "arn:aws:secretsmanager:eu-central-1:000000000000:secret:aelos"
	calls := map[string]func(clients) error{
		"write": func(c clients) error {
			return c.Transact(t.Context(), []table.Op{{Action: table.Delete, Key: table.Key{Partition: "p", Sort: "s"}}})
		},
		"SNS": func(c clients) error {
			_, err := c.DeleteEndpoint(t.Context(), &awssns.DeleteEndpointInput{EndpointArn: new("arn")})
			return err
		},
		"secret": func(c clients) error {
			_, err := c.secret(t.Context(), aelosARN)
			return err
		},
	}
	for _, tt := range []struct {
		function           wiring.Function
		call               string
		jobsQueue, granted bool
	}{
		{wiring.Connect, "write", false, true},
		{wiring.Disconnect, "write", false, false},
		{wiring.Message, "SNS", false, true},
		{wiring.Sweeper, "SNS", false, false},
		{wiring.Message, "SNS", true, false},
		{wiring.Sweeper, "SNS", true, true},
		{wiring.Message, "secret", false, true},
		{wiring.Connect, "secret", false, false},
	} {
		s := start(t, Options{
			JobsQueue: tt.jobsQueue, Env: []string{"BLINDPOST_AELOS_SECRET_ARN=" + aelosARN}, Secrets: map[string]string{aelosARN: "word"},
		})
		err := calls[tt.call](clients{s.startProcess(tt.function)})
		refusal, refused := errors.AsType[smithy.APIError](err)
		denied := refused && refusal.ErrorCode() == "AccessDeniedException" && len(s.Denied()) == 1
		if (tt.granted && err != nil) || (!tt.granted && !denied) {
			t.Errorf("%+v: the call returned %v, and Denied() = %q", tt, err, s.Denied())
		}
	}
}
