package brake

import (
	"fmt"
	"regexp"
)

const commandsText = `
This is the stack %[1]s in region %[2]s. Use credentials of the account %[3]s.

To see the state:
  blindpost aws status --stack %[1]s --region %[2]s
To release the brake while it is engaged:
  blindpost aws release --stack %[1]s --region %[2]s
To raise the daily allowance:
  blindpost aws deploy --stack %[1]s --region %[2]s --set brake-allowance=CENTS

The last command refuses a stack of the CDK. For such a stack, set blindpost:brake-allowance in its context, and deploy it as before.
`

// topicARN matches the name that CloudFormation gives the resource BrakeTopic. That ARN holds all that the commands
// need: the region, the account and the stack's name.
var topicARN = regexp.MustCompile(`^arn:[^:]+:sns:([^:]+):(\d+):(.+)-BrakeTopic-[^-]+$`)

// commandsFor returns the end of a mail from this topic. Each command names the stack and the region, because a
// deployment without them could create a second stack.
func commandsFor(topic string) string {
	parts := topicARN.FindStringSubmatch(topic)
	if parts == nil {
		return "\nThis mail comes from " + topic + ". To allow more per day, raise the setting brake-allowance of its stack.\n"
	}
	region := parts[1]
	account := parts[2]
	name := parts[3]
	return fmt.Sprintf(commandsText, name, region, account)
}
