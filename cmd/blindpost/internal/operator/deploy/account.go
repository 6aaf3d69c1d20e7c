//go:build !noaws

package deploy

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation/types"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/cli/escape"
	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/internal/aws/awsstack"
	"blindpost/shared/settings"
)

func (r request) run(ctx context.Context, e cli.Env) error {
	switch r.operation {
	case "deploy":
		result, err := deployAndVerify(ctx, e, r.Options)
		if err == nil {
			pair := terminal.Command("pair", "--relay", result.RelayURL, "--app-url", result.AppURL)
			fmt.Fprintf(e.Stdout, "\nPair a phone with:\n%s\n", pasteable(escape.Line(pair)))
		}
		return err
	case "verify":
		return r.runVerify(ctx, e)
	case "policy":
		_, err := fmt.Fprint(e.Stdout, policyFor(r.Stack))
		return err
	}
	t, err := connect(ctx, e, r.Options)
	if err != nil {
		return err
	}
	switch r.operation {
	case "status":
		return t.withRegion(t.status(ctx))
	case "release":
		return t.withRegion(t.release(ctx))
	}
	return t.withRegion(t.destroy(ctx, r.deleteTable))
}

// target identifies one stack by its account, region and name, and holds the AWS clients for it.
type target struct {
	env                   cli.Env
	name, account, region string
	profile               string // as the user has passed it, for commands that are printed
	version               string // of this program
	confirm               func(question string) (bool, error)
	skipStuck             bool
	verifyTimeout         time.Duration
	poll                  time.Duration // the interval for polling a change in progress

	login   awsstack.Account
	stacks  *cloudformation.Client
	tables  *dynamodb.Client
	buckets *s3.Client
}

func (t *target) String() string {
	return fmt.Sprintf("the stack %s in account %s, region %s", t.name, t.account, t.region)
}

// withRegion adds the region to an error, for the advice that [explained] gives. It is nil for nil.
func (t *target) withRegion(err error) error {
	if err == nil {
		return nil
	}
	return regionalError{err, t.region}
}

func (t *target) missing() error {
	return fmt.Errorf("there is no stack %s in account %s, region %s", t.name, t.account, t.region)
}

// inReview refuses a stack without a template. The CDK makes one before it asks for the approval of a first deployment.
func (t *target) inReview() error {
	return fmt.Errorf("%s is empty, and is waiting for a change set from another tool. If the CDK is deploying it, wait until that has finished. "+
		"Otherwise choose another name with --stack, or delete it:\n%s",
		t, t.awsCommand("aws cloudformation delete-stack --region "+t.region+" --stack-name "+t.name))
}

// command is an operation of `blindpost aws` on this stack, laid out for pasting.
func (t *target) command(operation string, flags ...string) string {
	args := []string{"aws", operation, "--region", t.region}
	if t.name != settings.StackName.Default {
		args = append(args, "--stack", t.name)
	}
	if t.profile != "" {
		args = append(args, "--profile", t.profile)
	}
	return pasteable(terminal.Command(append(args, flags...)...))
}

// awsCommand completes a command of AWS's own CLI with the profile, and lays it out for pasting.
func (t *target) awsCommand(command string) string {
	if t.profile != "" {
		command += " --profile " + terminal.Word(t.profile)
	}
	return pasteable(command)
}

// printf fits its output into 80 columns and escapes it, because much of it comes from AWS.
func (t *target) printf(format string, args ...any) {
	lines := strings.Split(fmt.Sprintf(format, args...), "\n")
	for i, line := range lines {
		lines[i] = escape.Line(line)
	}
	fmt.Fprintln(t.env.Stdout, fit(strings.Join(lines, "\n"), lineWidth))
}

// paragraph is printf followed by an empty line.
func (t *target) paragraph(format string, args ...any) {
	t.printf("%s\n", fmt.Sprintf(format, args...))
}

func (t *target) ask(question string) error {
	if t.confirm == nil {
		return nil
	}
	yes, err := t.confirm(question)
	if err == nil && !yes {
		return ErrDeclined
	}
	return err
}

// deployed is a stack that exists.
type deployed struct {
	types.Stack
	awsstack.Record
}

func (d *deployed) output(name string) string {
	for _, o := range d.Outputs {
		if aws.ToString(o.OutputKey) == name {
			return aws.ToString(o.OutputValue)
		}
	}
	return ""
}

// find returns nil if there is no such stack.
func (t *target) find(ctx context.Context) (*deployed, error) {
	s, err := t.describe(ctx, t.name)
	if awsstack.IsMissing(err) || (err == nil && s.StackStatus == types.StackStatusDeleteComplete) {
		return nil, nil
	}
	if err != nil {
		return nil, failure("read "+t.String(), err)
	}
	if s.StackStatus == types.StackStatusReviewInProgress { // it has no template yet
		return &deployed{Stack: s}, nil
	}
	record, _, err := awsstack.Deployed(ctx, t.stacks, t.name)
	return &deployed{s, record}, err
}

func (t *target) describe(ctx context.Context, nameOrID string) (types.Stack, error) {
	out, err := t.stacks.DescribeStacks(ctx, &cloudformation.DescribeStacksInput{StackName: &nameOrID})
	if err != nil {
		return types.Stack{}, err
	}
	if len(out.Stacks) != 1 {
		return types.Stack{}, fmt.Errorf("AWS lists %d stacks of this name", len(out.Stacks))
	}
	return out.Stacks[0], nil
}

// findOurs refuses a stack that this command has not made, and waits for the end of a change in progress.
func (t *target) findOurs(ctx context.Context) (*deployed, error) {
	for {
		d, err := t.find(ctx)
		switch {
		case err != nil || d == nil:
			return nil, err
		case d.StackStatus == types.StackStatusReviewInProgress:
			return nil, t.inReview()
		case !d.ByCommand:
			return nil, &foreignStackError{target: t, isRelay: d.output("MessageFunction") != ""}
		case !inProgress(d.StackStatus):
			return d, nil
		}
		t.printf("Waiting for an earlier change of %s.", t)
		w, err := t.watch(ctx, *d.StackId)
		if err == nil {
			_, err = w.join(ctx, d.StackStatus)
		}
		if err != nil {
			return nil, err
		}
	}
}

func (t *target) resources(ctx context.Context) (all []types.StackResourceSummary, _ error) {
	pages := cloudformation.NewListStackResourcesPaginator(t.stacks, &cloudformation.ListStackResourcesInput{StackName: &t.name})
	for pages.HasMorePages() {
		page, err := pages.NextPage(ctx)
		if err != nil {
			return nil, failure("list the resources of the stack", err)
		}
		all = append(all, page.StackResourceSummaries...)
	}
	return all, nil
}

func failure(what string, err error) error { return awsstack.Failure(what, err) }
