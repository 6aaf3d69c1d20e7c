//go:build cdk

package relaystack

import (
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"strings"

	"github.com/aws/aws-cdk-go/awscdk/v2"

	declared "blindpost/shared/settings"
)

// A reference is a value that is known only during the deployment, such as the ARN of another stack's topic. The CDK
// calls it a token.

// referable are the settings whose values the stack only passes on. The ARNs of SNS's applications are not among them,
// because the roles derive those of the endpoints from them.
var referable = []declared.Key[string]{
	declared.AlarmTopicARN, declared.CertificateARN, declared.HostedZoneID,
	declared.AelosSecretARN, declared.PushAPNsKeyARN, declared.PushFCMAccountARN, declared.PushGatewayTokenARN,
}

// recordedReference stands for a reference in the stack's record, which is only text. No setting takes it as a value.
const recordedReference = "(a reference in the CDK app)"

func isReference(value any) bool { return *awscdk.Token_IsUnresolved(value) }

// plainValue follows a pointer, which is how the CDK returns all values.
func plainValue(value any) (any, error) {
	pointer := reflect.ValueOf(value)
	if pointer.Kind() != reflect.Pointer {
		return value, nil
	}
	if pointer.IsNil() { // as SecretFullArn is for a secret that was imported by its name
		return nil, errors.New(`it is a nil pointer; "" leaves a setting unset`)
	}
	return pointer.Elem().Interface(), nil
}

// setValue is Values.Set for a value of the context, which may be a reference.
func setValue(v declared.Values, name string, value any) error {
	text, err := contextText(value)
	if err != nil {
		return fmt.Errorf("%s: %w", contextKey(name), err)
	}
	if _, unknown := v.Lookup(name); unknown != nil || !isReference(value) {
		return v.Set("", contextKey, name, text)
	}
	var names []string
	for _, key := range referable {
		names = append(names, key.Name)
		if key.Name != name {
			continue
		}
		if isPartialSecretARN(text) {
			return fmt.Errorf("%s: it must be the secret's complete ARN, which a secret that is imported by its name lacks", contextKey(name))
		}
		v.SetUnchecked(key, text)
		return nil
	}
	return fmt.Errorf("%s: its value must be known at the synthesis. Only these settings take a reference: %s", contextKey(name), strings.Join(names, ", "))
}

// secretSuffix is what Secrets Manager appends to a secret's name in its ARN.
var secretSuffix = regexp.MustCompile(`-[A-Za-z0-9]{6}$`)

// isPartialSecretARN recognises the ARN from Secret_FromSecretNameV2. A policy with it matches no secret, so the stack
// would deploy, and every push would fail.
func isPartialSecretARN(arn string) bool {
	_, name, isSecret := strings.Cut(arn, ":secret:")
	return isSecret && !isReference(name) && !secretSuffix.MatchString(name)
}

// withoutReferences returns the settings of a record as it can store them.
func withoutReferences(recorded map[string]string) map[string]string {
	for _, key := range referable {
		if text := recorded[key.Name]; text != "" && isReference(text) {
			recorded[key.Name] = recordedReference
		}
	}
	return recorded
}
