package inprocess

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	api "github.com/aws/aws-sdk-go-v2/service/apigatewaymanagementapi"
	"github.com/aws/aws-sdk-go-v2/service/secretsmanager"
	awssns "github.com/aws/aws-sdk-go-v2/service/sns"
	awssqs "github.com/aws/aws-sdk-go-v2/service/sqs"

	"blindpost/internal/test/emulator/sqstest"
	"blindpost/shared/gateway/apigw"
	"blindpost/shared/lambda/brake"
	"blindpost/shared/lambda/wiring"
	"blindpost/shared/push/sns"
	"blindpost/shared/queue/sqs"
	"blindpost/shared/table"
)

// Service is a service that the functions call.
type Service string

// The services.
const (
	ServiceTable       Service = "DynamoDB"
	ServiceQueue       Service = "SQS"
	ServicePush        Service = "SNS"
	ServiceConnections Service = "@connections"
	ServiceFront       Service = "binary front"
)

// Call is one request of a process to AWS.
type Call struct {
	Process *Process
	Service Service
	// Input is the SDK's input, such as *sqs.SendMessageInput. For the table it is a table.Key, []table.Key, table.Query,
	// table.Op or []table.Op. For the binary front it is a *FrontRequest.
	Input any
}

// Writes returns the operations of a write or a transaction, and nil for any other call.
func (c Call) Writes() []table.Op {
	switch in := c.Input.(type) {
	case table.Op:
		return []table.Op{in}
	case []table.Op:
		return in
	}
	return nil
}

// Sends returns the messages that a call sends to a queue, and nil for any other call.
func (c Call) Sends() []*awssqs.SendMessageInput {
	switch in := c.Input.(type) {
	case *awssqs.SendMessageInput:
		return []*awssqs.SendMessageInput{in}
	case *awssqs.SendMessageBatchInput:
		return sqstest.Unbatch(in)
	}
	return nil
}

func (p *Process) backend() wiring.Backend {
	o := p.stack.o
	c := clients{p}
	var ids atomic.Uint64
	return wiring.Backend{
		Table:       func(context.Context) (table.Table, error) { return c, nil },
		SQS:         func(context.Context) (sqs.API, error) { return c, nil },
		SNS:         func(context.Context) (sns.API, error) { return c, nil },
		Connections: func(context.Context, string) (apigw.API, error) { return c, nil },
		BrakeClients: func(context.Context) (brake.Clients, error) {
			return brake.Clients{}, errors.New("the local stack does not emulate the spending brake")
		},
		FrontTransport: c.frontTransport(),
		Secret:         c.secret,
		RootCAs:        o.RootCAs,
		Log:            o.Log,
		Now:            o.Now,
		Random:         o.Random,
		NewID:          func() string { return fmt.Sprintf("process%d.%d", p.number, ids.Add(1)) },
	}
}

// clients are the AWS clients of one process. Each request passes through Options.OnCall.
type clients struct{ *Process }

var _ table.Many = clients{}

func call[Out any](ctx context.Context, c clients, service Service, input any, do func() (Out, error)) (Out, error) {
	var out, none Out
	if c.isDead() {
		return none, ErrKilled
	}
	request := Call{c.Process, service, input}
	err := c.stack.o.OnCall(ctx, request, func() (err error) {
		if c.isDead() {
			return ErrKilled
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err := c.stack.authorize(request); err != nil {
			return err
		}
		out, err = do()
		return err
	})
	if err != nil {
		return none, err
	}
	return out, nil
}

func callSDK[In, Out, Option any](ctx context.Context, c clients, service Service, method func(context.Context, In, ...Option) (Out, error), in In, options []Option) (Out, error) {
	return call(ctx, c, service, in, func() (Out, error) { return method(ctx, in, options...) })
}

// secret bypasses Options.OnCall. Its callers hold a mutex, so a delay there would stop the clock of a bubble.
func (c clients) secret(_ context.Context, arn string) (string, error) {
	if err := c.stack.authorize(Call{Process: c.Process, Input: &secretsmanager.GetSecretValueInput{SecretId: &arn}}); err != nil {
		return "", err
	}
	secret, ok := c.stack.o.Secrets[arn]
	if !ok {
		return "", fmt.Errorf("the local stack has no secret %s", arn)
	}
	return secret, nil
}

func (c clients) Get(ctx context.Context, k table.Key) (table.Item, error) {
	return call(ctx, c, ServiceTable, k, func() (table.Item, error) { return c.stack.Table.Get(ctx, k) })
}

func (c clients) GetMany(ctx context.Context, keys ...table.Key) ([]table.Item, error) {
	return call(ctx, c, ServiceTable, keys, func() ([]table.Item, error) { return table.GetMany(ctx, c.stack.Table, keys...) })
}

func (c clients) Query(ctx context.Context, q table.Query) (table.Page, error) {
	return call(ctx, c, ServiceTable, q, func() (table.Page, error) { return c.stack.Table.Query(ctx, q) })
}

func (c clients) Write(ctx context.Context, op table.Op) (table.Item, error) {
	return call(ctx, c, ServiceTable, op, func() (table.Item, error) { return c.stack.Table.Write(ctx, op) })
}

func (c clients) Transact(ctx context.Context, ops []table.Op) error {
	_, err := call(ctx, c, ServiceTable, ops, func() (struct{}, error) { return struct{}{}, c.stack.Table.Transact(ctx, ops) })
	return err
}

func (c clients) SendMessage(ctx context.Context, in *awssqs.SendMessageInput, o ...func(*awssqs.Options)) (*awssqs.SendMessageOutput, error) {
	return callSDK(ctx, c, ServiceQueue, c.stack.Queues.SendMessage, in, o)
}

func (c clients) SendMessageBatch(ctx context.Context, in *awssqs.SendMessageBatchInput, o ...func(*awssqs.Options)) (*awssqs.SendMessageBatchOutput, error) {
	return callSDK(ctx, c, ServiceQueue, c.stack.Queues.SendMessageBatch, in, o)
}

func (c clients) ChangeMessageVisibilityBatch(ctx context.Context, in *awssqs.ChangeMessageVisibilityBatchInput, o ...func(*awssqs.Options)) (*awssqs.ChangeMessageVisibilityBatchOutput, error) {
	return callSDK(ctx, c, ServiceQueue, c.stack.Queues.ChangeMessageVisibilityBatch, in, o)
}

func (c clients) PostToConnection(ctx context.Context, in *api.PostToConnectionInput, o ...func(*api.Options)) (*api.PostToConnectionOutput, error) {
	return callSDK(ctx, c, ServiceConnections, c.stack.connections.PostToConnection, in, o)
}

func (c clients) GetConnection(ctx context.Context, in *api.GetConnectionInput, o ...func(*api.Options)) (*api.GetConnectionOutput, error) {
	return callSDK(ctx, c, ServiceConnections, c.stack.connections.GetConnection, in, o)
}

func (c clients) DeleteConnection(ctx context.Context, in *api.DeleteConnectionInput, o ...func(*api.Options)) (*api.DeleteConnectionOutput, error) {
	return callSDK(ctx, c, ServiceConnections, c.stack.connections.DeleteConnection, in, o)
}

func (c clients) CreatePlatformEndpoint(ctx context.Context, in *awssns.CreatePlatformEndpointInput, o ...func(*awssns.Options)) (*awssns.CreatePlatformEndpointOutput, error) {
	return callSDK(ctx, c, ServicePush, c.stack.SNS.CreatePlatformEndpoint, in, o)
}

func (c clients) GetEndpointAttributes(ctx context.Context, in *awssns.GetEndpointAttributesInput, o ...func(*awssns.Options)) (*awssns.GetEndpointAttributesOutput, error) {
	return callSDK(ctx, c, ServicePush, c.stack.SNS.GetEndpointAttributes, in, o)
}

func (c clients) SetEndpointAttributes(ctx context.Context, in *awssns.SetEndpointAttributesInput, o ...func(*awssns.Options)) (*awssns.SetEndpointAttributesOutput, error) {
	return callSDK(ctx, c, ServicePush, c.stack.SNS.SetEndpointAttributes, in, o)
}

func (c clients) DeleteEndpoint(ctx context.Context, in *awssns.DeleteEndpointInput, o ...func(*awssns.Options)) (*awssns.DeleteEndpointOutput, error) {
	return callSDK(ctx, c, ServicePush, c.stack.SNS.DeleteEndpoint, in, o)
}

func (c clients) Publish(ctx context.Context, in *awssns.PublishInput, o ...func(*awssns.Options)) (*awssns.PublishOutput, error) {
	return callSDK(ctx, c, ServicePush, c.stack.SNS.Publish, in, o)
}
