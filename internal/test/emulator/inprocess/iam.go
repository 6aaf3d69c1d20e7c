package inprocess

import (
	"fmt"
	"net/http"
	"slices"

	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	api "github.com/aws/aws-sdk-go-v2/service/apigatewaymanagementapi"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/secretsmanager"
	awssns "github.com/aws/aws-sdk-go-v2/service/sns"
	awssqs "github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/smithy-go"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"blindpost/internal/aws/stackspec"
	"blindpost/shared/push/webpush"
	"blindpost/shared/settings"
	"blindpost/shared/table"
)

// Permission is an IAM action on a resource.
type Permission struct {
	Action   string
	Resource stackspec.Resource
}

func (p Permission) String() string { return fmt.Sprintf("%s on %s", p.Action, p.Resource) }

var writeActions = map[table.Action]string{
	table.Put:    "dynamodb:PutItem",
	table.Update: "dynamodb:UpdateItem",
	table.Delete: "dynamodb:DeleteItem",
	table.Check:  "dynamodb:ConditionCheckItem",
}

// Needs returns the permissions that AWS demands for a call. A transaction needs those of its operations.
func (c Call) Needs() []Permission {
	if c.Service == ServiceFront {
		return nil // the front checks its secret instead
	}
	if c.Writes() == nil {
		return []Permission{c.Process.stack.permissionFor(c.Input)}
	}
	var all []Permission
	for _, op := range c.Writes() {
		all = append(all, Permission{writeActions[op.Action], stackspec.Table})
	}
	return all
}

func (s *Stack) permissionFor(input any) Permission {
	const manageConnections = "execute-api:ManageConnections"
	switch in := input.(type) {
	case table.Key, []table.Key:
		return Permission{"dynamodb:GetItem", stackspec.Table}
	case table.Query:
		return Permission{"dynamodb:Query", stackspec.Table}
	case *dynamodb.ScanInput:
		return Permission{"dynamodb:Scan", stackspec.Table}
	case *awssqs.SendMessageInput:
		return Permission{"sqs:SendMessage", s.queueAt(*in.QueueUrl)}
	case *awssqs.SendMessageBatchInput:
		return Permission{"sqs:SendMessage", s.queueAt(*in.QueueUrl)}
	case *awssqs.ChangeMessageVisibilityBatchInput:
		return Permission{"sqs:ChangeMessageVisibility", s.queueAt(*in.QueueUrl)}
	case *api.PostToConnectionInput:
		return Permission{manageConnections, stackspec.PostConnections}
	case *api.GetConnectionInput:
		return Permission{manageConnections, stackspec.GetConnections}
	case *api.DeleteConnectionInput:
		return Permission{manageConnections, stackspec.DeleteConnections}
	case *awssns.CreatePlatformEndpointInput:
		return Permission{"sns:CreatePlatformEndpoint", stackspec.PushApplications}
	case *awssns.GetEndpointAttributesInput:
		return Permission{"sns:GetEndpointAttributes", stackspec.PushEndpoints}
	case *awssns.SetEndpointAttributesInput:
		return Permission{"sns:SetEndpointAttributes", stackspec.PushEndpoints}
	case *awssns.DeleteEndpointInput:
		return Permission{"sns:DeleteEndpoint", stackspec.PushEndpoints}
	case *awssns.PublishInput:
		return Permission{"sns:Publish", stackspec.PushEndpoints}
	case *secretsmanager.GetSecretValueInput:
		return Permission{"secretsmanager:GetSecretValue", s.secretAt(*in.SecretId)}
	}
	return Permission{fmt.Sprintf("%T", input), "an unknown resource"}
}

func (s *Stack) queueAt(url string) stackspec.Resource {
	switch url {
	case s.Ingress:
		return stackspec.IngressQueue
	case s.Jobs:
		return stackspec.JobsQueue
	}
	return stackspec.Resource(url)
}

func (s *Stack) secretAt(arn string) stackspec.Resource {
	v := s.Settings
	switch arn {
	case settings.OriginSecretARN.Of(v):
		return stackspec.OriginSecret
	case settings.AelosSecretARN.Of(v):
		return stackspec.AelosSecret
	case settings.CallbackSecretARN.Of(v):
		return stackspec.FrontSecret
	case settings.PushAPNsKeyARN.Of(v), settings.PushFCMAccountARN.Of(v), settings.PushGatewayTokenARN.Of(v):
		return stackspec.PushSecrets
	}
	return stackspec.Resource(arn)
}

// authorize returns the SDK's error for a call that the role of its function does not grant.
func (s *Stack) authorize(c Call) error {
	for _, need := range c.Needs() {
		allows := func(g stackspec.Grant) bool { return g.Allows(need.Action, need.Resource) }
		if !slices.ContainsFunc(c.Process.grants, allows) {
			return s.deny(fmt.Sprintf("functions/%s is not authorized to perform %v", c.Process.Function, need))
		}
	}
	if stackspec.IsDeniedPushKey(string(c.Process.Function)) && slices.Contains(c.partitions(), webpush.KeyPartition) {
		return s.deny(fmt.Sprintf("functions/%s is explicitly denied the key for Web Push", c.Process.Function))
	}
	return nil
}

// partitions returns what IAM knows as the dynamodb:LeadingKeys of a call.
func (c Call) partitions() (all []string) {
	switch in := c.Input.(type) {
	case table.Key:
		all = append(all, in.Partition)
	case []table.Key:
		for _, key := range in {
			all = append(all, key.Partition)
		}
	case table.Query:
		all = append(all, in.Partition)
	}
	for _, op := range c.Writes() {
		all = append(all, op.Key.Partition)
	}
	return all
}

func (s *Stack) deny(message string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !slices.Contains(s.denied, message) {
		s.denied = append(s.denied, message)
	}
	return &awshttp.ResponseError{ResponseError: &smithyhttp.ResponseError{
		Response: &smithyhttp.Response{Response: &http.Response{StatusCode: http.StatusForbidden}},
		Err:      &smithy.GenericAPIError{Code: "AccessDeniedException", Message: message},
	}}
}

// Denied describes each kind of call that was refused for a missing permission. A handler may ignore such an error, so
// tests should check that there was none.
func (s *Stack) Denied() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.denied)
}
