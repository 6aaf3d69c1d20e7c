//go:build cdk

package relaystack

import (
	"errors"
	"fmt"
	"reflect"
	"strings"

	"github.com/aws/aws-cdk-go/awscdk/v2"

	declared "blindpost/shared/settings"
)

// A reference is a value that is known only during the deployment, such as the ARN of another stack's topic. The CDK
// calls it a token.

// referable are the settings that the stack only passes on. It takes the ARNs of SNS's applications apart.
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
		if key.Name == name {
			v.SetUnchecked(key, text)
			return nil
		}
		names = append(names, key.Name)
	}
	return fmt.Errorf("%s: its value must be known at the synthesis. Only these settings take a reference: %s", contextKey(name), strings.Join(names, ", "))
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
