package inprocess

import (
	"errors"
	"slices"
	"testing"

	api "github.com/aws/aws-sdk-go-v2/service/apigatewaymanagementapi"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	awssns "github.com/aws/aws-sdk-go-v2/service/sns"
	awssqs "github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/smithy-go"

	"blindpost/shared/lambda/wiring"
	"blindpost/shared/push/webpush"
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

func TestControlAndReaderAreConfined(t *testing.T) {
	pushKey, other := table.Key{Partition: webpush.KeyPartition, Sort: "k"}, table.Key{Partition: "door", Sort: "skald/ab"}
	write := func(action table.Action, key table.Key) table.Op { return table.Op{Action: action, Key: key} }
	var writes []any
	for action := range writeActions {
		writes = append(writes, write(action, other))
	}
	reads := []any{other, []table.Key{other}, table.Query{Partition: other.Partition}}
	forbidden := []any{
		&dynamodb.ScanInput{}, pushKey, []table.Key{other, pushKey}, table.Query{Partition: pushKey.Partition},
		write(table.Put, pushKey), write(table.Delete, pushKey), []table.Op{write(table.Put, other), write(table.Update, pushKey)},
	}
	s := start(t, Options{})
	changes := append(writes, &awssqs.SendMessageInput{QueueUrl: &s.Ingress}, &api.DeleteConnectionInput{}, &api.PostToConnectionInput{})
	for _, tt := range []struct {
		function        wiring.Function
		granted, denied []any
	}{
		{wiring.Control, slices.Concat(reads, changes), forbidden},
		{wiring.Reader, reads, slices.Concat(changes, forbidden)},
		{wiring.Message, []any{pushKey}, nil},
	} {
		c := clients{s.startProcess(tt.function)}
		for i, input := range slices.Concat(tt.granted, tt.denied) {
			hasRun, err := call(t.Context(), c, ServiceTable, input, func() (bool, error) { return true, nil })
			refusal, refused := errors.AsType[smithy.APIError](err)
			isDenied := refused && refusal.ErrorCode() == "AccessDeniedException"
			if want := i >= len(tt.granted); isDenied != want || hasRun == want {
				t.Errorf("%s with %#v = %v, want denied: %t", tt.function, input, err, want)
			}
		}
	}
}
