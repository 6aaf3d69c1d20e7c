package dynamo

import (
	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
)

// withoutRetries makes the client send a request once.
func withoutRetries(o *dynamodb.Options) {
	o.Retryer = aws.NopRetryer{}
}
