//go:build cdk

package relaystack

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/aws/aws-cdk-go/awscdk/v2"
	"github.com/aws/aws-cdk-go/awscdk/v2/awsapigatewayv2"
	"github.com/aws/aws-cdk-go/awscdk/v2/awsdynamodb"
	"github.com/aws/aws-cdk-go/awscdk/v2/awslambda"
	"github.com/aws/aws-cdk-go/awscdk/v2/awssqs"
	"github.com/aws/constructs-go/constructs/v10"

	declared "blindpost/shared/settings"
)

// Props describe one relay.
type Props struct {
	// StackProps go to the CDK's stack. Their StackName is the setting stack-name.
	awscdk.StackProps

	// Settings have the keys and values of cdk.json, such as "blindpost:admission": "ask". They take precedence over the
	// app's context, whose settings apply to every relay of the app. docs/relay/settings.md lists them.
	//
	// A value may be a pointer. The ARN of a topic, a certificate or a secret, and the id of a hosted zone, may refer to a
	// resource of another stack, which must not depend on the relay.
	Settings map[string]any

	// Source is the folder of Blindpost's code, from which the functions are compiled. It is only read. The default is the
	// folder that your go.mod names. Set it if you vendor your modules, or run the app outside its module. That code must
	// have the version of this package.
	Source string
}

// Relay is the stack of one relay, with the parts that other constructs can refer to.
type Relay struct {
	// Stack is the scope for resources of your own. It is not embedded, because the CDK would not recognise a Relay
	// that is passed as a construct.
	Stack awscdk.Stack

	Table   awsdynamodb.ITable // the one in use, also with the setting table-name
	Ingress awssqs.Queue       // the queue in which frames wait for the function Message
	API     awsapigatewayv2.WebSocketApi

	// The LogGroup method of each function returns the log group that it writes to.
	Connect, Message, Disconnect, Sweeper awslambda.Function

	// These are the outputs Url, ApiUrl and AppUrl. AppURL is nil if the setting app is off.
	URL, APIURL, AppURL *string

	parts *relayStack
	code  samCode
}

// New compiles the functions, and creates the relay's stack in an app or a stage. It compiles nothing if the CDK asks to
// skip the bundling, as `cdk list` and `cdk destroy` do.
//
// It returns an error for unknown settings, for those that contradict each other, and for a second relay of the app that
// could be the same stack in CloudFormation. If the CDK's command has credentials, New also reads the deployed stack.
// What must stop a deployment but not `cdk destroy`, such as the loss of the setting admitted, becomes an error annotation
// of the stack. Warnings go to standard error.
func New(scope constructs.Construct, props Props) (*Relay, error) {
	if props.Source == "" {
		var err error
		if props.Source, err = moduleFolder(); err != nil {
			return nil, fmt.Errorf("Props.Source must be the folder of Blindpost's code, because %w", err)
		}
	}
	if _, err := os.Stat(filepath.Join(props.Source, "functions", "connect")); err != nil {
		return nil, fmt.Errorf("Props.Source must be the folder of Blindpost's code: %w", err)
	}
	cdkContext, err := props.context(scope)
	if err != nil {
		return nil, err
	}
	version := sourceVersion(props.Source)
	s, err := resolveSettings(context.Background(), cdkContext, props.target(scope), version)
	if err != nil {
		return nil, err
	}
	name := declared.StackName.Of(s.Values)
	if scope.Node().TryFindChild(&name) != nil {
		return nil, fmt.Errorf("the name %s is taken: each relay of an app or a stage must have its own blindpost:stack-name", name)
	}
	claim := props.claim(scope, name)
	if err := claim.checkFree(scope); err != nil {
		return nil, err
	}
	s.report()
	s.outsideClone = !isWorkingFolder(props.Source)

	// Two relays must not share this folder, because the CDK stages each path only once.
	folder := filepath.Join(*stageOf(scope).Outdir(), "blindpost."+name)
	if _, isStage := scope.(awscdk.Stage); !isStage { // another scope of the stage may have this name in another region
		folder += "." + *scope.Node().Addr()
	}
	stack := newEmptyStack(scope, props.StackProps, s)
	if *stack.BundlingRequired() {
		err = s.buildInto(folder, props.Source)
	} else {
		folder += ".unbuilt" // the other one may have the programs of an earlier run
		err = s.leaveUnbuilt(stack, folder, props.Source)
	}
	if err != nil {
		scope.Node().TryRemoveChild(&name)
		return nil, err
	}
	claim.record(scope)
	r := fillStack(stack, s, built(folder, version))
	for _, refusal := range s.refusals {
		awscdk.Annotations_Of(r.Stack).AddError(&refusal)
	}
	if err := makeAssetsReadable(r.Stack); err != nil {
		return nil, err
	}
	return &Relay{
		Stack:      r.Stack,
		Table:      r.table,
		Ingress:    r.queues.ingress,
		API:        r.api,
		Connect:    r.functions["connect"].Function,
		Message:    r.functions["message"].Function,
		Disconnect: r.functions["disconnect"].Function,
		Sweeper:    r.functions["sweeper"].Function,
		URL:        r.outputValue("Url"),
		APIURL:     r.outputValue("ApiUrl"),
		AppURL:     r.outputValue("AppUrl"),
		parts:      r,
		code:       samCode{root: props.Source, built: folder, builtArch: s.goarch(), hostArch: runtime.GOARCH},
	}, nil
}

// WriteSAMFiles adds the template and the code for `sam local` to the assembly. Call it after the app's Synth, and for
// only one relay. Blindpost's samconfig.toml names these files.
func (r *Relay) WriteSAMFiles() error {
	if !*r.Stack.BundlingRequired() { // the files of an earlier synthesis keep working
		return nil
	}
	if err := writeSAMFiles(*awscdk.Stage_Of(r.Stack).Outdir(), *r.Stack.TemplateFile(), r.code); err != nil {
		return fmt.Errorf("failed to write the files for SAM: %w", err)
	}
	return nil
}

// context returns the CDK's context with the relay's own settings on top.
func (p Props) context(scope constructs.Construct) (map[string]any, error) {
	all := map[string]any{}
	inherited, _ := scope.Node().GetAllContext(nil).(map[string]any)
	maps.Copy(all, inherited)
	for key, value := range p.Settings {
		if !strings.HasPrefix(key, contextKey("")) {
			return nil, fmt.Errorf("%s: each key of Props.Settings must begin with %s, as in cdk.json", key, contextKey(""))
		}
		var err error
		if all[key], err = plainValue(value); err != nil {
			return nil, fmt.Errorf("%s: %w", key, err)
		}
	}
	if p.StackName != nil {
		key := contextKey(declared.StackName.Name)
		if _, ok := p.Settings[key]; ok && all[key] != *p.StackName {
			return nil, errors.New("Props.StackName and " + key + " must not differ")
		}
		all[key] = *p.StackName
	}
	if p.Settings != nil {
		all[ownSettingsKey] = true
	}
	return all, nil
}

// target returns where the stack goes. Its own environment wins over that of its stage, and that over the CDK's default.
func (p Props) target(scope constructs.Construct) target {
	var env awscdk.Environment
	if p.Env != nil {
		env = *p.Env
	}
	stage := stageOf(scope)
	account := os.Getenv("CDK_DEFAULT_ACCOUNT")
	to := target{
		account: account,
		region:  firstResolved(env.Region, stage.Region(), str(os.Getenv("CDK_DEFAULT_REGION"))),
		profile: configuredProfile(projectFile, userFile()),
	}
	if own := firstResolved(env.Account, stage.Account()); own != account {
		to.otherAccount = own
	}
	return to
}

// stageOf returns the app or the stage that scope is, or lies in.
func stageOf(scope constructs.Construct) awscdk.Stage {
	if stage, ok := scope.(awscdk.Stage); ok {
		return stage
	}
	return awscdk.Stage_Of(scope)
}

// firstResolved returns the first value that is known before the deployment, or "".
func firstResolved(values ...*string) string {
	for _, value := range values {
		if value != nil && *value != "" && !*awscdk.Token_IsUnresolved(value) {
			return *value
		}
	}
	return ""
}

// report prints the notes and warnings, because `cdk synth --strict` would fail on annotations.
func (s *settings) report() {
	relay := ""
	if s.inProps { // the app may have several relays
		relay = declared.StackName.Of(s.Values) + ": "
	}
	for _, note := range s.notes {
		fmt.Fprintln(os.Stderr, "blindpost:", relay+note)
	}
	for _, warning := range s.warnings {
		fmt.Fprintln(os.Stderr, "blindpost: warning:", relay+warning)
	}
}

// outputValue returns the value of an output, or nil if the stack lacks it.
func (r *relayStack) outputValue(id string) *string {
	output, ok := r.Node().TryFindChild(&id).(awscdk.CfnOutput)
	if !ok {
		return nil
	}
	return str(output.Value().(string))
}
