package apigwtest

import (
	"context"
	"net/http"

	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	api "github.com/aws/aws-sdk-go-v2/service/apigatewaymanagementapi"
	"github.com/aws/smithy-go"
	smithyhttp "github.com/aws/smithy-go/transport/http"
)

// Connections is an in-process client of @connections, API Gateway's management API for WebSocket
// connections. It needs neither a network nor a signature, and returns the same errors as the AWS SDK.
type Connections struct{ e *Emulator }

// Connections returns a client of the emulator's @connections.
func (e *Emulator) Connections() Connections { return Connections{e} }

// PostToConnection sends a text message.
func (c Connections) PostToConnection(_ context.Context, in *api.PostToConnectionInput, _ ...func(*api.Options)) (*api.PostToConnectionOutput, error) {
	conn, status := c.e.find(http.MethodPost, *in.ConnectionId)
	if conn != nil {
		status = c.e.post(conn, in.Data)
	}
	if status != http.StatusOK {
		return nil, sdkError(status)
	}
	return &api.PostToConnectionOutput{}, nil
}

// GetConnection returns the times of a connection.
func (c Connections) GetConnection(_ context.Context, in *api.GetConnectionInput, _ ...func(*api.Options)) (*api.GetConnectionOutput, error) {
	conn, status := c.e.find(http.MethodGet, *in.ConnectionId)
	if conn == nil {
		return nil, sdkError(status)
	}
	return &api.GetConnectionOutput{ConnectedAt: new(conn.at), LastActiveAt: new(conn.lastActive())}, nil
}

// DeleteConnection closes a connection with status 1000.
func (c Connections) DeleteConnection(_ context.Context, in *api.DeleteConnectionInput, _ ...func(*api.Options)) (*api.DeleteConnectionOutput, error) {
	conn, status := c.e.find(http.MethodDelete, *in.ConnectionId)
	if conn == nil {
		return nil, sdkError(status)
	}
	conn.end()
	return &api.DeleteConnectionOutput{}, nil
}

func sdkError(status int) error {
	return &awshttp.ResponseError{ResponseError: &smithyhttp.ResponseError{
		Response: &smithyhttp.Response{Response: &http.Response{StatusCode: status}},
		Err:      &smithy.GenericAPIError{Code: errorTypes[status], Message: http.StatusText(status)},
	}}
}
