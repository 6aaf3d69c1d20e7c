package inprocess

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"

	awssns "github.com/aws/aws-sdk-go-v2/service/sns"
	"github.com/aws/aws-sdk-go-v2/service/sns/types"
)

// The stack's platform applications, unless its settings name others.
const (
	IOSApplication     = "arn:aws:sns:eu-central-1:000000000000:app/APNS/blindpost"
	AndroidApplication = "arn:aws:sns:eu-central-1:000000000000:app/GCM/blindpost"
)

// Push is a message that SNS would have sent to a phone.
type Push struct {
	Token   string
	Android bool
	Payload []byte
}

// SNS emulates platform endpoints, and keeps what is published to them. No phone ever disables its endpoint.
type SNS struct {
	mu        sync.Mutex
	endpoints map[string]endpoint // by ARN
	arns      map[endpoint]string
	created   int
	pushes    []Push
}

type endpoint struct{ application, token string }

func newSNS() *SNS { return &SNS{endpoints: map[string]endpoint{}, arns: map[endpoint]string{}} }

// Pushes returns all that was published so far.
func (s *SNS) Pushes() []Push {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.pushes)
}

// Endpoints counts the platform endpoints, each of which holds a phone's token.
func (s *SNS) Endpoints() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.endpoints)
}

var errNoEndpoint = &types.NotFoundException{Message: new("Endpoint does not exist")}

// CreatePlatformEndpoint is idempotent. A token whose endpoint was deleted gets a new ARN.
func (s *SNS) CreatePlatformEndpoint(_ context.Context, in *awssns.CreatePlatformEndpointInput, _ ...func(*awssns.Options)) (*awssns.CreatePlatformEndpointOutput, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := endpoint{*in.PlatformApplicationArn, *in.Token}
	arn, exists := s.arns[e]
	if !exists {
		s.created++
		arn = fmt.Sprintf("%s/%d", strings.Replace(e.application, ":app/", ":endpoint/", 1), s.created)
		s.arns[e] = arn
		s.endpoints[arn] = e
	}
	return &awssns.CreatePlatformEndpointOutput{EndpointArn: &arn}, nil
}

// GetEndpointAttributes implements sns.API.
func (s *SNS) GetEndpointAttributes(_ context.Context, in *awssns.GetEndpointAttributesInput, _ ...func(*awssns.Options)) (*awssns.GetEndpointAttributesOutput, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	e, exists := s.endpoints[*in.EndpointArn]
	if !exists {
		return nil, errNoEndpoint
	}
	return &awssns.GetEndpointAttributesOutput{Attributes: map[string]string{"Token": e.token, "Enabled": "true"}}, nil
}

// SetEndpointAttributes implements sns.API.
func (s *SNS) SetEndpointAttributes(_ context.Context, in *awssns.SetEndpointAttributesInput, _ ...func(*awssns.Options)) (*awssns.SetEndpointAttributesOutput, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	e, exists := s.endpoints[*in.EndpointArn]
	if !exists {
		return nil, errNoEndpoint
	}
	if token, ok := in.Attributes["Token"]; ok {
		delete(s.arns, e)
		e.token = token
		s.arns[e] = *in.EndpointArn
		s.endpoints[*in.EndpointArn] = e
	}
	return &awssns.SetEndpointAttributesOutput{}, nil
}

// DeleteEndpoint is idempotent.
func (s *SNS) DeleteEndpoint(_ context.Context, in *awssns.DeleteEndpointInput, _ ...func(*awssns.Options)) (*awssns.DeleteEndpointOutput, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.arns, s.endpoints[*in.EndpointArn])
	delete(s.endpoints, *in.EndpointArn)
	return &awssns.DeleteEndpointOutput{}, nil
}

// Publish answers for a deleted endpoint with InvalidParameter, as SNS is reported to do.
func (s *SNS) Publish(_ context.Context, in *awssns.PublishInput, _ ...func(*awssns.Options)) (*awssns.PublishOutput, error) {
	var byService map[string]string
	if json.Unmarshal([]byte(*in.Message), &byService) != nil || byService["default"] == "" {
		return nil, &types.InvalidParameterException{Message: new("Invalid parameter: Message Structure")}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	e, exists := s.endpoints[*in.TargetArn]
	if !exists {
		return nil, &types.InvalidParameterException{Message: new("Invalid parameter: TargetArn Reason: No endpoint found for the target arn specified")}
	}
	service := strings.Split(e.application, "/")[1]
	s.pushes = append(s.pushes, Push{Token: e.token, Android: service == "GCM", Payload: []byte(byService[service])})
	return &awssns.PublishOutput{}, nil
}
