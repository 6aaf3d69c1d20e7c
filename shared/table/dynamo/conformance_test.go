//go:build aws

package dynamo

import (
	"context"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb/types"

	"blindpost/internal/test/contract/tabletest"
	"blindpost/internal/test/util/seeds"
	"blindpost/shared/table"
)

// suiteChecks is the number of random histories of the property test; every step
// of one is several requests.
const suiteChecks = 100

func TestConformance(t *testing.T) {
	tabletest.Run(t, func(t *testing.T, now func() time.Time) table.Table {
		return New(emulator, Options{Table: freshTable(t), Now: now})
	}, tabletest.Checks(suiteChecks))
}

// The suite must also pass with the transient failures of a real DynamoDB.
func TestConformanceInTrouble(t *testing.T) {
	seed := seeds.First(t)
	flaky := &flakyDB{API: emulator, rand: rand.New(rand.NewPCG(seed, 0))}
	tabletest.Run(t, func(t *testing.T, now func() time.Time) table.Table {
		// Small random numbers make short pauses.
		return New(flaky, Options{Table: freshTable(t), Now: now, Rand: func() uint64 { return rand.Uint64() >> 4 }})
	}, tabletest.Checks(suiteChecks/4))
	t.Logf("refused %d, unreachable %d, lost reads %d, lost transactions %d, of which done %d",
		flaky.refused, flaky.unreachable, flaky.reads, flaky.transactions, flaky.done)
	if flaky.refused < 100 || flaky.unreachable < 100 || flaky.reads < 100 || flaky.transactions < 100 || flaky.done < 10 {
		t.Error("too few faults were injected for a meaningful test")
	}
}

// flakyDB is a DynamoDB that refuses one request in twenty, is unreachable for another, and loses a
// few responses. It never loses the response to a single write, because the table cannot recover
// from that.
type flakyDB struct {
	API

	mu                                              sync.Mutex
	rand                                            *rand.Rand
	refused, unreachable, reads, transactions, done int
}

// faultKind is the fault that is injected into a request.
type faultKind int

const (
	passes faultKind = iota
	refuses
	cannotBeReached
	losesRequest
	losesAnswer
)

func (c *flakyDB) nextFault() faultKind {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch c.rand.IntN(40) {
	case 0, 1:
		c.refused++
		return refuses
	case 2, 3:
		c.unreachable++
		return cannotBeReached
	case 4:
		return losesRequest
	case 5, 6, 7:
		return losesAnswer
	}
	return passes
}

// pick chooses one of several errors.
func (c *flakyDB) pick(errs ...error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return errs[c.rand.IntN(len(errs))]
}

func (c *flakyDB) lose(counts ...*int) error {
	c.mu.Lock()
	for _, n := range counts {
		*n++
	}
	c.mu.Unlock()
	return c.pick(lost(), failure(500, &types.InternalServerError{}), code(503, "ServiceUnavailable"))
}

// single returns the error to inject into a request outside a transaction, or nil.
func (c *flakyDB) single(reads bool) error {
	switch kind := c.nextFault(); {
	case kind == refuses:
		return c.pick(code(400, "ThrottlingException"), failure(400, &types.ProvisionedThroughputExceededException{}), failure(400, &types.TransactionConflictException{}))
	case kind == cannotBeReached:
		return unreachable()
	case kind != passes && reads:
		return c.lose(&c.reads)
	}
	return nil
}

func (c *flakyDB) GetItem(ctx context.Context, in *dynamodb.GetItemInput, o ...func(*dynamodb.Options)) (*dynamodb.GetItemOutput, error) {
	if err := c.single(true); err != nil {
		return nil, err
	}
	return c.API.GetItem(ctx, in, o...)
}

func (c *flakyDB) Query(ctx context.Context, in *dynamodb.QueryInput, o ...func(*dynamodb.Options)) (*dynamodb.QueryOutput, error) {
	if err := c.single(true); err != nil {
		return nil, err
	}
	return c.API.Query(ctx, in, o...)
}

func (c *flakyDB) PutItem(ctx context.Context, in *dynamodb.PutItemInput, o ...func(*dynamodb.Options)) (*dynamodb.PutItemOutput, error) {
	if err := c.single(false); err != nil {
		return nil, err
	}
	return c.API.PutItem(ctx, in, o...)
}

func (c *flakyDB) UpdateItem(ctx context.Context, in *dynamodb.UpdateItemInput, o ...func(*dynamodb.Options)) (*dynamodb.UpdateItemOutput, error) {
	if err := c.single(false); err != nil {
		return nil, err
	}
	return c.API.UpdateItem(ctx, in, o...)
}

func (c *flakyDB) DeleteItem(ctx context.Context, in *dynamodb.DeleteItemInput, o ...func(*dynamodb.Options)) (*dynamodb.DeleteItemOutput, error) {
	if err := c.single(false); err != nil {
		return nil, err
	}
	return c.API.DeleteItem(ctx, in, o...)
}

func (c *flakyDB) TransactWriteItems(ctx context.Context, in *dynamodb.TransactWriteItemsInput, o ...func(*dynamodb.Options)) (*dynamodb.TransactWriteItemsOutput, error) {
	switch c.nextFault() {
	case refuses:
		reasons := make([]types.CancellationReason, len(in.TransactItems))
		for i := range reasons {
			reasons[i].Code = aws.String("None")
		}
		c.mu.Lock()
		reasons[c.rand.IntN(len(reasons))] = reason("TransactionConflict")
		c.mu.Unlock()
		return nil, c.pick(canceled(reasons...), code(400, "ThrottlingException"), failure(400, &types.TransactionInProgressException{}))
	case cannotBeReached:
		return nil, unreachable()
	case losesRequest:
		return nil, c.lose(&c.transactions)
	case losesAnswer:
		if _, err := c.API.TransactWriteItems(ctx, in, o...); err != nil {
			return nil, c.lose(&c.transactions)
		}
		return nil, c.lose(&c.transactions, &c.done)
	}
	return c.API.TransactWriteItems(ctx, in, o...)
}
