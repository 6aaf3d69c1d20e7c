//go:build others && linux

package deploytest

import (
	"encoding/base64"
	"net/url"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/iam"
)

// These helpers run real binary fronts, each at an address of its own on loopback. Their certificates are the test's,
// in place of Let's Encrypt's.

// bootBinaryFront stands in for a stack's instance. It runs the front with the settings in the instance's user data, and
// with the permissions of the instance's role.
func (e *emulator) bootBinaryFront(t *testing.T, stack, address string) {
	t.Helper()
	query := "aws ec2 describe-launch-template-versions --launch-template-id " + *e.resource(t, stack, "BinaryMachine") +
		" --query 'LaunchTemplateVersions[0].LaunchTemplateData.UserData' --output text"
	userData, err := base64.StdEncoding.DecodeString(newShell(t, e, owner).paste(query).Ends(0).Output.String())
	must(t, err)
	settings := section{t, string(userData)}.find(`(?s)front\.env" <<'END'\n(.*?)\nEND`)

	role, err := iam.NewFromConfig(e.config).GetRolePolicy(t.Context(), &iam.GetRolePolicyInput{
		RoleName: e.resource(t, stack, "BinaryRole"), PolicyName: aws.String("permissions"),
	})
	must(t, err)
	policy, err := url.PathUnescape(*role.PolicyDocument)
	must(t, err)

	env := append(e.frontEnvironment(t, binaryDomain, policy), strings.Split(strings.ReplaceAll(settings, "=:", "="+address+":"), "\n")...)
	start(t, append(env, "BLINDPOST_ACME_DOMAIN="), *blindpost, "serve").Line(address + ":443")
}

// startOwnFront runs the guide's command for a front on the operator's machine, with the permissions that the guide names.
func (e *emulator) startOwnFront(t *testing.T, stack string) (relayURL string) {
	t.Helper()
	const name, address = "frames.example.org", "127.0.0.3"
	e.dns.point(name, address)
	outputs := e.outputs(t, stack)
	var functions []string
	for _, output := range []string{"ConnectFunction", "MessageFunction", "DisconnectFunction"} {
		functions = append(functions, "arn:aws:lambda:*:*:function:"+outputs[output])
	}
	policy := encode(t, object{"Version": "2012-10-17", "Statement": []object{
		{"Effect": "Allow", "Action": "lambda:InvokeFunction", "Resource": functions},
		{"Effect": "Allow", "Action": "secretsmanager:GetSecretValue", "Resource": outputs["FrontSecretArn"]},
	}})
	command := strings.NewReplacer(
		"blindpost serve", `exec "$0" serve --metrics-listen off`,
		"--acme-domain "+name, "",
		"listen :", "listen "+address+":",
		"eu-central-1", e.config.Region,
		"DISCONNECT_FUNCTION", outputs["DisconnectFunction"],
		"CONNECT_FUNCTION", outputs["ConnectFunction"],
		"MESSAGE_FUNCTION", outputs["MessageFunction"],
		"FRONT_SECRET_ARN", outputs["FrontSecretArn"],
	).Replace(readSection(t, otherClientsPage, "The binary front").block("--callback-listen"))
	start(t, e.frontEnvironment(t, name, policy), "/bin/sh", "-c", command, *blindpost).Line(address + ":443")
	return "wss://" + name
}

// frontEnvironment gives a front its certificate, a data directory, and credentials with only this policy.
func (e *emulator) frontEnvironment(t *testing.T, name, policy string) []string {
	t.Helper()
	cert, key := e.issue(t, name)
	return append(e.clientEnvironment(e.newUser(t, name, policy)), "BLINDPOST_DATA_DIR="+t.TempDir(),
		"BLINDPOST_TLS_CERT="+cert, "BLINDPOST_TLS_KEY="+key, "BLINDPOST_CALLBACK_TLS_CERT="+cert, "BLINDPOST_CALLBACK_TLS_KEY="+key)
}
