//go:build cdk

package relaystack

import (
	"context"
	"fmt"
	"os"
	"runtime"

	"github.com/aws/aws-cdk-go/awscdk/v2"
	"github.com/aws/jsii-runtime-go"
	"github.com/cdklabs/cdk-nag-go/cdknag/v2"

	declared "blindpost/shared/settings"
)

// Run synthesizes the app.
func Run() error {
	defer jsii.Close()
	app := awscdk.NewApp(&awscdk.AppProps{Context: &assetSalt})
	version := sourceVersion(".")
	cdkContext, _ := app.Node().GetAllContext(nil).(map[string]any)
	to := target{
		account: os.Getenv("CDK_DEFAULT_ACCOUNT"),
		region:  os.Getenv("CDK_DEFAULT_REGION"),
		profile: configuredProfile(projectFile, userFile()),
	}
	settings, err := resolveSettings(context.Background(), cdkContext, to, version)
	if err != nil {
		return err
	}
	// These are printed, because `cdk synth --strict` would fail on annotations.
	for _, note := range settings.notes {
		fmt.Fprintln(os.Stderr, "blindpost:", note)
	}
	for _, warning := range settings.warnings {
		fmt.Fprintln(os.Stderr, "blindpost: warning:", warning)
	}
	if err := build(".", settings.goarch(), declared.BinaryFront.Of(settings.Values)); err != nil {
		return err
	}
	if err := settings.bundleAttestationRoots(binaryDir(".", "connect")); err != nil {
		return err
	}
	if err := settings.bundleAdmitted("."); err != nil {
		return err
	}
	stack := newStack(app, settings, built(".", version))
	for _, refusal := range settings.refusals {
		awscdk.Annotations_Of(stack).AddError(&refusal)
	}
	awscdk.Aspects_Of(app).Add(nagChecks(), nil)
	app.Synth(nil)
	code := samCode{root: ".", builtArch: settings.goarch(), hostArch: runtime.GOARCH}
	if err := writeSAMFiles(*app.Outdir(), *stack.TemplateFile(), code); err != nil {
		return fmt.Errorf("failed to write the files for SAM: %w", err)
	}
	return makeAssetsReadable(*app.Outdir())
}

func nagChecks() awscdk.IAspect {
	return cdknag.NewAwsSolutionsChecks(&cdknag.NagPackProps{Reports: jsii.Bool(false)})
}
