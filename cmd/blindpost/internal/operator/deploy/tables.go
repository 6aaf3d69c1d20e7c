//go:build !noaws

package deploy

import (
	"context"
	"regexp"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation/types"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"

	"blindpost/internal/aws/awsstack"
)

// ownTable is the name of the table that the stack has made, "" if it has none.
func (t *target) ownTable(ctx context.Context) (string, error) {
	resources, err := t.resources(ctx)
	for _, r := range resources {
		if aws.ToString(r.ResourceType) == "AWS::DynamoDB::Table" && r.ResourceStatus != types.ResourceStatusDeleteComplete {
			return aws.ToString(r.PhysicalResourceId), nil
		}
	}
	return "", err
}

// keptTables are the tables that earlier stacks of this name have left, and that no stack uses. They are known by the
// name that CloudFormation has given them, because it forgets a deleted stack after 90 days.
func (t *target) keptTables(ctx context.Context) (kept []string, _ error) {
	ours := regexp.MustCompile(`^` + regexp.QuoteMeta(t.name) + `-Table[0-9A-F]{8}-[0-9A-Za-z]+$`)
	tables := dynamodb.NewListTablesPaginator(t.tables, &dynamodb.ListTablesInput{})
	for tables.HasMorePages() {
		page, err := tables.NextPage(ctx)
		if err != nil {
			return nil, failure("look for kept tables", err)
		}
		kept = append(kept, slices.DeleteFunc(page.TableNames, func(name string) bool { return !ours.MatchString(name) })...)
	}
	// Another stack may have taken one over with table-name.
	stacks := cloudformation.NewDescribeStacksPaginator(t.stacks, &cloudformation.DescribeStacksInput{})
	for len(kept) > 0 && stacks.HasMorePages() {
		page, err := stacks.NextPage(ctx)
		if err != nil {
			return nil, failure("see whether another stack uses a kept table", err)
		}
		for _, s := range page.Stacks {
			if s.StackStatus != types.StackStatusDeleteComplete {
				inUse := (&deployed{Stack: s}).output("TableName")
				kept = slices.DeleteFunc(kept, func(name string) bool { return name == inUse })
			}
		}
	}
	return kept, nil
}

// protect sets a table's deletion protection. DynamoDB refuses two changes of it within 15 s, so it looks first.
func (t *target) protect(ctx context.Context, table string, on bool) error {
	out, err := t.tables.DescribeTable(ctx, &dynamodb.DescribeTableInput{TableName: &table})
	if err == nil && aws.ToBool(out.Table.DeletionProtectionEnabled) != on {
		_, err = t.tables.UpdateTable(ctx, &dynamodb.UpdateTableInput{TableName: &table, DeletionProtectionEnabled: &on})
	}
	return failure("set the deletion protection of the table "+table, err)
}

// deleteTable succeeds if the table is gone already, as it is after a creation that was rolled back.
func (t *target) deleteTable(ctx context.Context, table string) error {
	err := t.protect(ctx, table, false)
	if err == nil {
		_, err = t.tables.DeleteTable(ctx, &dynamodb.DeleteTableInput{TableName: &table})
		err = failure("delete the table "+table, err)
	}
	if awsstack.HasCode(err, "ResourceNotFoundException") {
		return nil
	}
	return err
}
