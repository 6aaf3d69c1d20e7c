//go:build cdk

package relaystack

import (
	"cmp"
	"encoding/json"
	"fmt"
	"path"

	"github.com/aws/aws-cdk-go/awscdk/v2"
	"github.com/aws/constructs-go/constructs/v10"
)

// Two stages with one environment would both deploy to the stack Blindpost, and destroying staging would delete
// production. Another name for the second would abandon a relay that is deployed, and an error annotation would not stop
// `cdk destroy`. So New refuses the second relay.

// claimKey marks the claims in the app's metadata.
const claimKey = "blindpost:stack"

// claim says to which stack of CloudFormation a relay goes. It has only what the app declares, so that no answer depends
// on somebody's credentials.
type claim struct {
	Path            string // in the app
	Name            string
	Account, Region string // "" if the credentials decide
}

func (p Props) claim(scope constructs.Construct, name string) claim {
	env := cmp.Or(p.Env, &awscdk.Environment{})
	stage := stageOf(scope)
	return claim{
		Path:    path.Join(*scope.Node().Path(), name),
		Name:    name,
		Account: firstResolved(env.Account, stage.Account()),
		Region:  firstResolved(env.Region, stage.Region()),
	}
}

// mayCollide reports whether some credentials would send both relays to one stack.
func (c claim) mayCollide(other claim) bool {
	differ := func(a, b string) bool { return a != "" && b != "" && a != b }
	return c.Name == other.Name && !differ(c.Account, other.Account) && !differ(c.Region, other.Region)
}

// checkFree compares c with the claims that the app of scope has recorded.
func (c claim) checkFree(scope constructs.Construct) error {
	for _, entry := range *scope.Node().Root().Node().Metadata() {
		if *entry.Type != claimKey {
			continue
		}
		var other claim
		if err := json.Unmarshal(fmt.Append(nil, entry.Data), &other); err != nil {
			return fmt.Errorf("failed to read the app's metadata %s: %w", claimKey, err)
		}
		if c.mayCollide(other) {
			return fmt.Errorf("%s and %s can both be the stack %s, so deploying or destroying one would hit the other. "+
				"Keep that name for the relay that is deployed, and give the other its own blindpost:stack-name. "+
				"If they go to different accounts or regions, name those in the Env of both", other.Path, c.Path, c.Name)
		}
	}
	return nil
}

func (c claim) record(scope constructs.Construct) {
	text, _ := json.Marshal(c) // strings always encode
	scope.Node().Root().Node().AddMetadata(str(claimKey), string(text), nil)
}
