//go:build cdk

package main

import (
	"github.com/aws/aws-cdk-go/awscdk/v2"
	"github.com/aws/jsii-runtime-go"

	"blindpost/internal/awsstack"
	declared "blindpost/shared/settings"
)

// This file has CloudFormation refuse to open a private relay whose stack the app could not read. The app cannot refuse
// by itself, because it then knows neither whether the relay is private, nor whether the command is `cdk destroy`.
//
// A private stack stores "yes" in a parameter. A template that may open a relay by accident allows only "no". The CDK
// passes on a parameter's previous value, so that update fails before it changes anything, while a new or open stack
// takes the default. Every other template omits the parameter, which drops the stored value.

const (
	guardParameter = "WasPrivate"
	guardRule      = "CheckWasPrivate"
)

const guardWarning = "if the deployed relay is private, CloudFormation refuses this deployment with an error about the parameter " + guardParameter + ".\n" +
	"Do not rely on that: a stack from v0.11.0 or earlier, for example, has no such guard.\n" +
	"To keep the relay private, paste your settings " + pastePlace + ", such as:\n" + privateLines + "\n" +
	"To open it, paste this line instead:\n" + publicLine + "\n" + duplicateAdvice

// guardRefusal is for CloudFormation's error. Whoever deploys a finished assembly sees no warning of the app.
const guardRefusal = "The relay is private, and this template, which was made without reading the stack, would open it. " +
	"In cdk.json, set blindpost:personal and blindpost:brake to true to keep it private, or blindpost:personal to false to open it."

func (r *relayStack) newGuard() {
	props := &awscdk.CfnParameterProps{Description: str("Keeps a deployment from opening a private relay by accident")}
	_, private := awsstack.ProtocolsByAccess(awsstack.Chosen(r.Values))
	switch {
	case private != nil || declared.Personal.Of(r.Values):
		props.Default = "yes"
		props.AllowedValues = jsii.Strings("yes", "no") // an open relay may have stored "no"
		props.ConstraintDescription = str("The value must be yes or no.")
	case r.mayOpenByAccident:
		props.Default = "no"
		props.AllowedValues = jsii.Strings("no")
		props.ConstraintDescription = str(guardRefusal)
	default:
		return
	}
	parameter := awscdk.NewCfnParameter(r.Stack, str(guardParameter), props)
	// The rule repeats the constraint, because cfn-lint and the CDK report a parameter that nothing refers to. The CDK
	// does not count a reference in Metadata.
	rule := awscdk.NewCfnRule(r.Stack, str(guardRule), nil)
	rule.AddAssertion(awscdk.Fn_ConditionContains(props.AllowedValues, parameter.ValueAsString()), props.ConstraintDescription)
}
