package introduce

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os/exec"
	"slices"
	"strings"
	"time"

	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/cmd/blindpost/internal/operator/localrelay"
)

// A relay may accept only computers that its operator has admitted. This file gets the hosts, which are the computers
// named by --ssh or --via, admitted before phones are paired with them.

// probeWait bounds the check of whether this computer manages the relay.
const probeWait = 30 * time.Second

// program is the executable whose commands manage a relay. A test replaces it.
var program = terminal.Program

// admit has the relay admit the hosts that it has refused, or says how to.
func (in *introducer) admit(ctx context.Context) {
	refused := slices.DeleteFunc(slices.Clone(in.hosts), func(h *host) bool { return h.process == nil || !h.needsAdmission })
	if len(refused) == 0 {
		return
	}
	attempted, err := in.admitAtOwnRelay(ctx, refused)
	if err != nil {
		in.note("%v", err)
	}
	for _, h := range refused {
		if attempted {
			if err := in.join(ctx, h); err != nil {
				in.giveUp(h, err)
				continue
			}
		}
		if h.needsAdmission {
			in.giveUp(h, errors.New("the relay has not admitted it"))
			fmt.Fprintln(in.Env.Stderr, in.HowToAdmit(in.relay(), h.id))
		}
	}
}

// admitAtOwnRelay admits the hosts if this computer manages the relay, and the user agrees.
func (in *introducer) admitAtOwnRelay(ctx context.Context, refused []*host) (attempted bool, _ error) {
	self, _, err := program()
	if err != nil {
		return false, err
	}
	var ids, list []string
	for _, h := range refused {
		ids = append(ids, h.id)
		list = append(list, h.title()+"  "+h.id)
	}
	const heading = "The relay has not admitted these computers:"
	if region, isOwn := in.ownStack(ctx, self); isOwn {
		in.printList(heading, list)
		return true, in.deploy(ctx, self, region, ids)
	}
	flags, isOwn := in.ownLocalRelay(ctx, self, ids[0])
	if !isOwn || !in.confirmList(ctx, heading, list, "Admit them") {
		return false, nil
	}
	for _, id := range ids {
		if _, err := localrelay.Output(ctx, in.Env, self, append([]string{"admin", "admit", id}, flags...)...); err != nil {
			return true, err
		}
	}
	return true, nil
}

// ownLocalRelay returns the flags with which `admin` reaches the relay that has refused this id, if that relay runs here.
func (in *introducer) ownLocalRelay(ctx context.Context, self, id string) (flags []string, isOwn bool) {
	ctx, cancel := context.WithTimeout(ctx, probeWait)
	defer cancel()
	if own, found := localrelay.Find(ctx, in.Env, in.settings.Relay); found {
		return []string{"--data-dir", own.DataDir}, true
	}
	asking, err := localrelay.Output(ctx, in.Env, self, "admin", "list", "--asking", "--json")
	return nil, err == nil && strings.Contains(string(asking), id)
}

// ownStack reports whether the user's credentials for AWS lead to the stack that has the relay's address.
func (in *introducer) ownStack(ctx context.Context, self string) (region string, isOwn bool) {
	address, err := url.Parse(in.relay())
	if err != nil {
		return "", false
	}
	_, rest, isAWS := strings.Cut(address.Hostname(), ".execute-api.")
	if !isAWS {
		return "", false
	}
	region, _, _ = strings.Cut(rest, ".")
	ctx, cancel := context.WithTimeout(ctx, probeWait)
	defer cancel()
	status, err := localrelay.Output(ctx, in.Env, self, "aws", "status", "--region="+region)
	return region, err == nil && strings.Contains(string(status), "://"+address.Host)
}

// deploy admits hosts with `aws deploy`, which shows its changes and asks the user itself.
func (in *introducer) deploy(ctx context.Context, self, region string, ids []string) error {
	args := []string{"aws", "deploy", "--region=" + region, "--admit=" + strings.Join(ids, ",")}
	if in.Yes {
		args = append(args, "--yes")
	}
	cmd := exec.CommandContext(ctx, self, args...) //nolint:gosec // this program, and no shell
	cmd.Env = in.Env.ChildEnviron()
	cmd.Stdin = in.Env.Stdin
	cmd.Stdout = in.Env.Stdout
	cmd.Stderr = in.Env.Stderr
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("`blindpost aws deploy` has failed: %w", err)
	}
	return nil
}
