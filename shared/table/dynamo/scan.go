package dynamo

import (
	"context"
	"errors"
	"fmt"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"

	"blindpost/shared/table"
)

// Whole is a Table that can also read all items. It is for operators: the functions do not have the
// permission dynamodb:Scan.
type Whole struct {
	*Table
	scans dynamodb.ScanAPIClient
}

// NewWhole is New for an operator.
func NewWhole(client *dynamodb.Client, o Options) Whole { return Whole{New(client, o), client} }

// Scan visits all items, page by page. The items of one partition come in their order.
func (t Whole) Scan(ctx context.Context, visit func(table.Item) error) error {
	in := &dynamodb.ScanInput{TableName: &t.name, ConsistentRead: aws.Bool(true)}
	for {
		var out *dynamodb.ScanOutput
		err := t.read(ctx, func() (err error) {
			out, err = t.scans.Scan(ctx, in, withoutRetries)
			return err
		})
		// The error has lost AWS's message, which names the action.
		if refusal, ok := errors.AsType[*serviceError](err); ok && refusal.code == "AccessDeniedException" {
			return fmt.Errorf("failed to read the table %s, which needs the permission dynamodb:Scan: %w", t.name, err)
		}
		if err != nil {
			return fmt.Errorf("failed to read the table %s: %w", t.name, err)
		}
		for _, m := range out.Items {
			it, err := decodeLive(m, t.now())
			if it != nil {
				err = visit(*it)
			}
			if err != nil {
				return err
			}
		}
		in.ExclusiveStartKey = out.LastEvaluatedKey
		if len(out.LastEvaluatedKey) == 0 {
			return nil
		}
	}
}
