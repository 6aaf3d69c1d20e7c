//go:build !noaws

package deploy

import (
	"context"
	"fmt"
	"strconv"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/budgets"
	"github.com/aws/aws-sdk-go-v2/service/budgets/types"

	"blindpost/internal/aws/awsstack"
	"blindpost/shared/settings"
)

// budgetName names the budget in a region whose CloudFormation has no resource type for budgets.
// Budgets are global, and their names have at most 100 characters.
func (t *target) budgetName() string { return fmt.Sprintf("%.60s-%s-blindpost", t.name, t.region) }

// overBudget is the notification of the template's budget.
var overBudget = types.Notification{
	NotificationType:   types.NotificationTypeActual,
	ComparisonOperator: types.ComparisonOperatorGreaterThan,
	Threshold:          100,
	ThresholdType:      types.ThresholdTypePercentage,
}

// syncBudget creates, changes or deletes the budget where the template cannot have it. oldEmail is the setting before
// this deployment. It compares with what AWS has, so it also completes an interrupted run.
func (t *target) syncBudget(ctx context.Context, oldEmail string, v settings.Values) error {
	if awsstack.HasBudgetResource(t.region) {
		return nil
	}
	if !v.IsSet(settings.BudgetEmail) {
		return t.deleteBudget(ctx, oldEmail != "")
	}
	client := budgets.NewFromConfig(t.login.Config)
	name := t.budgetName()
	limit := &types.Spend{Amount: aws.String(strconv.FormatInt(settings.Budget.Of(v), 10)), Unit: aws.String("USD")}
	have, err := client.DescribeBudget(ctx, &budgets.DescribeBudgetInput{AccountId: &t.account, BudgetName: &name})
	want := &types.Budget{
		BudgetName:  &name,
		BudgetType:  types.BudgetTypeCost,
		TimeUnit:    types.TimeUnitMonthly,
		BudgetLimit: limit,
		Metrics:     []types.Metric{types.MetricUnblendedCost},
		// Credits would hide the costs until they are used up.
		FilterExpression: &types.Expression{Not: &types.Expression{
			Dimensions: &types.ExpressionDimensionValues{Key: types.DimensionRecordType, Values: []string{"Credit"}},
		}},
	}
	switch {
	case awsstack.HasCode(err, "NotFoundException"):
		_, err = client.CreateBudget(ctx, &budgets.CreateBudgetInput{AccountId: &t.account, Budget: want})
	case err == nil && !sameAmount(have.Budget.BudgetLimit, limit):
		_, err = client.UpdateBudget(ctx, &budgets.UpdateBudgetInput{AccountId: &t.account, NewBudget: want})
	}
	if err == nil {
		err = t.subscribe(ctx, client, oldEmail, settings.BudgetEmail.Of(v))
	}
	return failure("set up the budget "+name, err)
}

// sameAmount compares two amounts as numbers, because AWS returns "5" as "5.0".
func sameAmount(a, b *types.Spend) bool {
	if a == nil {
		return false
	}
	x, errX := strconv.ParseFloat(aws.ToString(a.Amount), 64)
	y, errY := strconv.ParseFloat(aws.ToString(b.Amount), 64)
	return errX == nil && errY == nil && x == y
}

// subscribe replaces oldEmail with email among the budget's subscribers, and keeps any that the
// user has added.
func (t *target) subscribe(ctx context.Context, client *budgets.Client, oldEmail, email string) error {
	name := t.budgetName()
	subscriber := func(address string) *types.Subscriber {
		return &types.Subscriber{SubscriptionType: types.SubscriptionTypeEmail, Address: &address}
	}
	_, err := client.CreateNotification(ctx, &budgets.CreateNotificationInput{
		AccountId: &t.account, BudgetName: &name, Notification: &overBudget, Subscribers: []types.Subscriber{*subscriber(email)},
	})
	if !awsstack.HasCode(err, "DuplicateRecordException") {
		return err
	}
	_, err = client.CreateSubscriber(ctx, &budgets.CreateSubscriberInput{
		AccountId: &t.account, BudgetName: &name, Notification: &overBudget, Subscriber: subscriber(email),
	})
	if err != nil && !awsstack.HasCode(err, "DuplicateRecordException") {
		return err
	}
	if oldEmail == "" || oldEmail == email {
		return nil
	}
	_, err = client.DeleteSubscriber(ctx, &budgets.DeleteSubscriberInput{
		AccountId: &t.account, BudgetName: &name, Notification: &overBudget, Subscriber: subscriber(oldEmail),
	})
	if awsstack.HasCode(err, "NotFoundException") {
		return nil
	}
	return err
}

// deleteBudget deletes the budget that syncBudget created. It tries even if none is expected,
// because an interrupted run may have left one, but then ignores errors such as a missing
// permission.
func (t *target) deleteBudget(ctx context.Context, expected bool) error {
	if awsstack.HasBudgetResource(t.region) {
		return nil
	}
	name := t.budgetName()
	_, err := budgets.NewFromConfig(t.login.Config).DeleteBudget(ctx, &budgets.DeleteBudgetInput{AccountId: &t.account, BudgetName: &name})
	if awsstack.HasCode(err, "NotFoundException") || !expected {
		return nil
	}
	return failure("delete the budget "+name, err)
}
