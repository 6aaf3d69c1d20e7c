package stack

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/cloudformation"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation/types"

	"blindpost/internal/aws/orgpolicy"
)

// Status is the outcome of a check.
type Status int

// The outcomes.
const (
	OK      Status = iota + 1
	Failed         // Advice says what to do
	Skipped        // the deployment lacks this part, or an earlier check has failed
)

// Finding is what one check has found.
type Finding struct {
	Name, Detail string
	Advice       string // how to fix it; set only if Status is Failed
	Status       Status
	Denied       bool // the check failed only because the credentials lack a permission
	Past         bool // the check failed only because of an earlier frame, job or update, so the relay may work now
	// Unconfirmed says that the check failed only for lack of a confirmed subscription, and that the stack has changed
	// so recently that its mail can still be confirmed.
	Unconfirmed bool
	// Temporary says that the check failed only because a request to AWS did, for a reason that [IsTemporary] accepts.
	Temporary bool
	// Waiting and InFlight count the frames and jobs in the queues. Only a passed check "queues" sets them.
	Waiting, InFlight int
}

func ok(format string, args ...any) Finding {
	return Finding{Status: OK, Detail: fmt.Sprintf(format, args...)}
}

func failed(advice, format string, args ...any) Finding {
	return Finding{Status: Failed, Detail: fmt.Sprintf(format, args...), Advice: advice}
}

// failedEarlier is the finding of a frame, a job or an update that has failed.
func failedEarlier(advice, format string, args ...any) Finding {
	f := failed(advice, format, args...)
	f.Past = true
	return f
}

func skipped(why string) Finding { return Finding{Status: Skipped, Detail: why} }

// unreadable returns the finding for a failed AWS call.
func unreadable(err error) Finding {
	f := failed("Are these the credentials of the right account and region, and may they read this? docs/relay/aws-reference.md lists the permissions.", "the AWS request failed: %s", briefError(err))
	f.Denied = IsDenied(err)
	f.Temporary = IsTemporary(err)
	if f.Temporary {
		f.Advice = "AWS is throttling, failing or out of reach. Check again in a minute."
	}
	if orgpolicy.Denies(f.Detail) {
		f.Advice = orgpolicy.Advice(f.Detail, "")
	}
	return f
}

// Needed lists the outputs that every deployment must have.
var Needed = []string{"Url", "ApiUrl", "CallbackUrl", "ConnectFunction", "MessageFunction", "DisconnectFunction", "TableName", "IngressDeadLettersUrl"}

// Resources lists the resources that are looked up by name, by CloudFormation type.
var Resources = map[string][]string{
	"AWS::Lambda::Function": functions, "AWS::SQS::Queue": {"Ingress", "Jobs"}, "Custom::AWS": {"Protect"},
	"AWS::IAM::Role": {"FrameRole"}, "AWS::Logs::LogGroup": {"AccessLog"}, "AWS::Events::Rule": {"Schedule"},
}

// Deployment is a deployed stack to be checked.
type Deployment struct {
	Clients
	name string

	outputs   map[string]string
	resources map[string]resource // by their names in infra/, without the CDK's hash suffix
	changed   time.Time           // when the stack was created or last updated
	found     bool                // the stack's outputs and resources have been read
}

type resource struct{ kind, id string }

// New returns the Deployment for the named stack. It makes no AWS call.
func New(c Clients, name string) *Deployment {
	return &Deployment{Clients: c, name: name}
}

// Output returns a stack output, or "" if there is none by that name. Call Examine first.
func (d *Deployment) Output(name string) string { return d.outputs[name] }

// Resource returns the physical id of the resource that infra/ calls name, or "" if the stack has
// none. Call Examine first.
func (d *Deployment) Resource(name string) string { return d.resources[name].id }

// Examine runs all checks, passes each finding to report, and returns true if none failed. limit is
// the timeout of each check.
func (d *Deployment) Examine(ctx context.Context, limit time.Duration, report func(Finding)) bool {
	healthy := true
	for _, c := range []struct {
		name string
		run  func(context.Context) Finding
	}{
		{"stack", d.checkStack}, {"outputs", d.checkOutputs}, {"table", d.checkTable}, {"functions", d.checkFunctions},
		{"queues", d.checkQueues}, {"dead letters", d.checkDeadLetters}, {"quota", d.checkQuota}, {"alarms", d.checkAlarms}, {"alarm topic", d.checkTopic},
	} {
		f := skipped("not possible because of the above")
		if c.name == "stack" || d.found {
			checkCtx, cancel := context.WithTimeout(ctx, limit)
			f = c.run(checkCtx)
			cancel()
		}
		f.Name = c.name
		healthy = healthy && f.Status != Failed
		report(f)
	}
	return healthy
}

// hashSuffix matches the suffix that the CDK appends to a resource's logical id.
var hashSuffix = regexp.MustCompile(`[0-9A-F]{8}$`)

func (d *Deployment) checkStack(ctx context.Context) Finding {
	out, err := d.Stacks.DescribeStacks(ctx, &cloudformation.DescribeStacksInput{StackName: &d.name})
	if err != nil {
		return unreadable(err)
	}
	if len(out.Stacks) != 1 {
		return failed("Name the stack as `aws cloudformation list-stacks` does.", "there are %d stacks of this name", len(out.Stacks))
	}
	s := out.Stacks[0]
	d.changed = deref(cmp.Or(s.LastUpdatedTime, s.CreationTime))
	d.outputs = map[string]string{}
	for _, o := range s.Outputs {
		d.outputs[deref(o.OutputKey)] = deref(o.OutputValue)
	}
	resources, err := d.listResources(ctx)
	if err != nil { // an earlier list stays, because the checks would skip what a partial one lacks
		return unreadable(err)
	}
	d.resources = resources
	d.found = true
	switch status := string(s.StackStatus); {
	case strings.HasSuffix(status, "_IN_PROGRESS"):
		return failed("Wait until the deployment has finished, and check again.", "it is being changed: %s", status)
	case s.StackStatus == types.StackStatusUpdateRollbackComplete: // the CDK skips a deployment without changes, so this state can last
		return failedEarlier("`blindpost aws status` names the cause. The state ends with the next deployment that changes a resource.",
			"its last update has failed, and it runs as it did before: %s", status)
	case s.StackStatus != types.StackStatusCreateComplete && s.StackStatus != types.StackStatusUpdateComplete:
		return failed("Read the first failure in the events of the stack (`aws cloudformation describe-stack-events`), fix it, and deploy again.", "it is in the state %s", status)
	}
	return ok("%s, %d resources", s.StackStatus, len(d.resources))
}

func (d *Deployment) listResources(ctx context.Context) (map[string]resource, error) {
	resources := map[string]resource{}
	pages := cloudformation.NewListStackResourcesPaginator(d.Stacks, &cloudformation.ListStackResourcesInput{StackName: &d.name})
	for pages.HasMorePages() {
		page, err := pages.NextPage(ctx)
		if err != nil {
			return nil, err
		}
		for _, r := range page.StackResourceSummaries {
			resources[hashSuffix.ReplaceAllString(deref(r.LogicalResourceId), "")] = resource{deref(r.ResourceType), deref(r.PhysicalResourceId)}
		}
	}
	return resources, nil
}

func (d *Deployment) checkOutputs(context.Context) Finding {
	var missing []string
	for _, o := range Needed {
		if d.outputs[o] == "" {
			missing = append(missing, o)
		}
	}
	if missing != nil {
		return failed("Is this a stack of this relay, of this version? Deploy again.", "there is no %s", strings.Join(missing, ", "))
	}
	return ok("clients connect to %s", strings.Join(d.Addresses(), " and "))
}

// Addresses returns the URLs to which clients connect, including the optional one for clients that send binary
// frames.
func (d *Deployment) Addresses() []string {
	return slices.DeleteFunc([]string{d.outputs["Url"], d.outputs["BinaryUrl"]}, func(s string) bool { return s == "" })
}

func deref[T any](p *T) (v T) {
	if p != nil {
		v = *p
	}
	return v
}
