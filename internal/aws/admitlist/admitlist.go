// Package admitlist passes the setting "admitted", the allowlist of ids that may use the relay, to the Lambda
// functions. Lambda allows 4 KB of environment variables in all, so a long list is deployed as a file beside the
// program. Like a variable, that file changes and rolls back with the stack. Items in the table would not, and the CDK
// could not write them.
package admitlist

import "fmt"

const (
	// File is the name of the file. Its text is the value of the setting.
	File = "admitted.txt"
	// Marker is the environment variable from which an operator's command learns that the list is in File. It is no
	// setting, so it lacks their prefix, under which an unknown name is refused. The functions do not rely on it,
	// because CloudFormation changes their variables and their code in two steps.
	Marker = "ADMITTED_FILE"
	// Most is how many ids of computers a list may have. The template records the list, and CloudFormation takes
	// 51,200 bytes in a request.
	Most = 320

	idBytes       = len("skald/,") + 64
	variableBytes = 1 << 10
)

// NeedsFile reports whether a list is too long for a variable.
func NeedsFile(list string) bool { return len(list) > variableBytes }

// Check refuses a list that is too long to deploy. It counts bytes, because the ids of the protocols differ in length.
func Check(ids []string) error {
	size := 0
	for _, id := range ids {
		size += len(id) + len(",")
	}
	if size <= Most*idBytes {
		return nil
	}
	return fmt.Errorf("the setting admitted must not be longer than the ids of %d computers, and would have %d ids. "+
		"Admit the others with `blindpost admin --aws STACK admit ID`, which has no limit", Most, len(ids))
}
