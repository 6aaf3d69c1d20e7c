//go:build others && linux

package deploytest

import (
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation"
	"github.com/aws/aws-sdk-go-v2/service/iam"

	"blindpost/internal/aws/awsstack"
	"blindpost/internal/test/harness"
)

const appWarning = "blindpost: warning"

// asTeam follows the guide for teams, in a region whose logging role is another team's. The workflow, the policies and
// cdk.json are the example's files.
//
// Deployments are slow, so each has several purposes. A fork with v0.15.0's example creates the stack, and the guide's
// layout then takes it over without a change, which shows that both make the same stack.
func asTeam(t *testing.T, e *emulator) {
	const stack = "Blindpost"
	theirs := e.setLoggingRole(t)
	u := newTeam(t, e)
	u.copyFiles(e)
	u.prepareAccount(e, theirs)

	job := u.newJob(e, u.developer.folder)
	if got, want := strings.Join(job.signedIn, "\n"), readSection(t, teamPage, "Deploy").block("deploy"); got != want {
		t.Errorf("after its sign-in the workflow runs\n%swant, as in the guide,\n%s", got, want)
	}
	if got := readWorkflow(t, job.origin).Permissions["id-token"]; got != "" {
		t.Errorf("the workflow has the permission id-token: %s, want it only on the job", got)
	}
	if _, err := job.signIn("pull_request"); !awsstack.HasCode(err, "AccessDenied") {
		t.Errorf("the sign-in of a pull request = %v, want AccessDenied", err)
	}

	u.deployFromAFork(e, `"blindpost:throttle-burst": 321,`)
	e.sweep(t, stack) // the schedule may not have run yet, and the verification then has no sweeper to check
	e.wantBoundary(t, stack, "SweeperRole")
	u.aws(stack)(0, "status").Shows("throttle-burst", "321")
	addKeys(t, u.projectFile(), `"blindpost:throttle-burst": 321,`)
	u.commit()

	colleague := readSection(t, teamPage, "Let a colleague look")
	u.administrator.paste(colleague.block("BlindpostViewer")).Ends(0)
	u.administrator.paste(colleague.block("BlindpostOperator")).Ends(0)
	u.revertAFailedUpdate(job, u.lookAsColleague(e, colleague))
	job.wantTheDeployedStackVerified()

	u.upgrade(e)
	admitted := newComputer(t, e)
	u.addOptions(e, newComputer(t, e).id()+","+admitted.id())
	u.tryTheBrake(e, job)
	wantAllBlocksRun(t, []string{teamPage}, u.administrator)
	u.aws(stack)(0, "status").Shows(nextRelease)
	e.wantTags(t, stack, "cost-center=4711", "team=ops")
	if got := e.loggingRole(t); got != theirs {
		t.Errorf("the region's logging role is %q, and was %q", got, theirs)
	}
	wantSilent(t, u.script(e, owner, job.workspace, "git -C blindpost status --porcelain"))
	admitted.wantPairingLink(e)
	job.hotswapOpensUnseen()
}

// team has a repository of its own. The deployer's clone is the upstream repository, from which the submodule comes.
type team struct {
	*deployer
	developer     *shell // at the top of the team's repository
	administrator *shell // in its folder relay
}

func newTeam(t *testing.T, e *emulator) *team {
	u := &team{deployer: newDeployer(t, e, newPhone(t, e))}
	must(t, os.Symlink(*awsCLI, filepath.Join(u.prefix, "bin", "aws")))
	env := append(u.environment(e, owner), "AWS_CA_BUNDLE="+e.file)
	u.developer = &shell{t: t, env: env, folder: t.TempDir()}
	u.administrator = &shell{t: t, env: env, folder: filepath.Join(u.developer.folder, "relay")}
	u.developer.paste(`git config --global user.name Ann; git config --global user.email ann@example.org
		git config --global init.defaultBranch main; git config --global protocol.file.allow always; git init`).Ends(0)
	// Git does not follow a link to its lists of ignored files and of attributes.
	u.script(e, owner, u.clone, `for f in .gitignore .gitattributes; do cp --remove-destination "$(readlink $f)" $f; done; git init; `+commitAll).Ends(0)
	return u
}

const commitAll = "git add --all; git commit --quiet --message change"

// commit commits all changes in the team's repository, and returns the commit.
func (u *team) commit() string {
	u.t.Helper()
	return u.developer.paste(commitAll + "; git rev-parse HEAD").Ends(0).Prints(`(?m)^([0-9a-f]{40,})$`)
}

func (u *team) revert(commit string) {
	u.t.Helper()
	u.developer.paste("git revert --no-edit " + commit).Ends(0)
}

func (u *team) projectFile() string { return filepath.Join(u.administrator.folder, "cdk.json") }

// addKeys adds lines at the top of the context in a cdk.json.
func addKeys(t *testing.T, project, lines string) {
	t.Helper()
	replaceIn(t, project, `"context": {`, `"context": {`+lines)
}

// replaceIn edits a file. Each old text is followed by its new one.
func replaceIn(t *testing.T, file string, pairs ...string) {
	t.Helper()
	text, err := os.ReadFile(file)
	must(t, err)
	must(t, os.WriteFile(file, []byte(strings.NewReplacer(pairs...).Replace(string(text))), 0o600))
}

// copyFiles adds the submodule, and copies the example.
func (u *team) copyFiles(e *emulator) {
	u.developer.paste(readSection(u.t, teamPage, "Copy the files").block("cp "), "URL", u.clone).Ends(0, "installed "+u.prefix)
	files, err := filepath.Glob(filepath.Join(u.administrator.folder, "*"))
	must(u.t, err)
	for _, file := range append(files, filepath.Join(u.developer.folder, teamWorkflow)) {
		fillIn(u.t, e, file)
	}
}

// fillIn replaces the placeholders in a copy of a file of the example.
func fillIn(t *testing.T, e *emulator, file string) {
	t.Helper()
	steps := readSection(t, teamPage, "Copy the files")
	replaceIn(t, file,
		steps.find("the account `(.+?)`"), account,
		steps.find("the region `(.+?)`"), e.config.Region,
		steps.find("`(OWNER@.+?)`"), teamRepository,
	)
}

func (u *team) prepareAccount(e *emulator, loggingRole string) {
	steps := readSection(u.t, teamPage, "Prepare the account")
	u.administrator.paste(steps.block("bootstrap")).Ends(0)
	u.administrator.paste(steps.block("create-role")).Ends(0)
	if e.outputs(u.t, "CDKToolkit") != nil {
		u.t.Error("the bootstrap has taken the name of the stack that other teams share")
	}
	u.administrator.paste(steps.block("get-account")).Ends(0, loggingRole)
	u.commit()
	u.developer.paste("git ls-files").Ends(0).Lacks("cdk.out") // the bootstrap has run the app
}

// deployFromAFork runs the workflow of a team that has copied v0.15.0's example into a fork, and has added keys.
func (u *team) deployFromAFork(e *emulator, keys string) {
	fork := newClone(u.t)
	// The clone's .github is a link into the source, which must not get the workflow.
	u.script(e, owner, fork, `rm .github .gitignore .gitattributes; mkdir -p .github/workflows
		cp infra/relaystack/testdata/team-v0.15.0/cdk.json .; cp infra/relaystack/testdata/team-v0.15.0/deploy.yml .github/workflows`).Ends(0)
	fillIn(u.t, e, filepath.Join(fork, teamWorkflow))
	addKeys(u.t, filepath.Join(fork, "cdk.json"), keys)
	u.script(e, owner, fork, "git init; "+commitAll).Ends(0)
	u.newJob(e, fork).push().Lacks(appWarning)
}

// lookAsColleague runs the colleague's commands on a relay with one computer, and tries what the guide rules out.
func (u *team) lookAsColleague(e *emulator, guide section) *computer {
	t := u.t
	id := u.id()
	u.run(0, "admin", "--aws", "Blindpost", "admit", id, "--label", "anna")
	policy, err := os.ReadFile(filepath.Join(u.administrator.folder, "viewer-policy.json"))
	must(t, err)
	c := newComputer(t, e)
	viewer := e.newUser(t, "colleague", string(policy))
	c.signIn(e, viewer)
	e.wantKeyOutOfReach(t, viewer, e.outputs(t, "Blindpost")["TableName"])

	var seen []string
	for line := range strings.Lines(strings.ReplaceAll(guide.block("aws status"), " ID", " "+id)) {
		seen = append(seen, c.run(0, strings.Fields(line)[1:]...).Lacks("credentials lack", "AccessDenied", "unknown state").Output.String())
	}
	for _, want := range []string{"private", "anna", id + " has no entry since"} {
		if !strings.Contains(strings.Join(seen, ""), want) {
			t.Errorf("the colleague has seen %q, want %q in it", seen, want)
		}
	}
	c.run(1, "admin", "--aws", "Blindpost", "list").Shows("dynamodb:Scan")
	_, err = iam.NewFromConfig(e.config).AttachUserPolicy(t.Context(), &iam.AttachUserPolicyInput{
		UserName: aws.String("colleague"), PolicyArn: aws.String("arn:aws:iam::" + account + ":policy/BlindpostOperator"),
	})
	must(t, err)
	c.run(0, "admin", "--aws", "Blindpost", "list").Shows("anna")
	c.run(1, "admin", "--aws", "Blindpost", "admit", c.id()).Shows("AccessDenied")
	c.run(1, "admin", "--aws", "Blindpost", "forget", "anna", "--yes").Shows("AccessDenied")
	c.aws("Blindpost")(3, "verify").Shows("not verified")

	withoutTable := newComputer(t, e)
	withoutTable.signIn(e, e.newUser(t, "colleague-without-table", strings.ReplaceAll(string(policy), ":table/Blindpost-", ":table/Other-")))
	withoutTable.aws("Blindpost")(0, "status").Shows("access private", "in an unknown state")
	return c
}

// revertAFailedUpdate pushes a change that CloudFormation rolls back, and then its revert, in which the CDK finds nothing to deploy.
func (u *team) revertAFailedUpdate(job *workflowJob, colleague *computer) {
	repair := job.account.failFunction(u.t, "Blindpost", "update-Sweeper", "")
	addKeys(u.t, u.projectFile(), `"blindpost:log-level": "debug",`)
	change := u.commit()
	job.deploy().Ends(1, "injected failure")
	repair()
	colleague.aws("Blindpost")(1, "status").Shows("UPDATE_ROLLBACK_COMPLETE", "injected failure")

	u.revert(change)
	job.deploy().Ends(0, "no changes").Lacks(appWarning)
	wantVerified(job.verify(), "revocation").Shows("its last update has failed")
}

// wantTheDeployedStackVerified checks that a run for another stack does not pass by verifying the team's relay. It edits
// what the CDK has reported, to save a deployment.
func (j *workflowJob) wantTheDeployedStackVerified() {
	outputs := filepath.Join(j.folder, "outputs.json")
	replaceIn(j.t, outputs, `"Blindpost":`, `"Staging":`)
	j.verify().Ends(3, "Staging")
	must(j.t, os.Remove(outputs))
	j.verify().Ends(1).Lacks(allIsWell)
}

const nextRelease = "v999.0.0"

// upgrade moves the submodule to a new release, and renews the policies. The next push deploys it.
func (u *team) upgrade(e *emulator) {
	release := u.script(e, owner, u.clone, "rm CHANGELOG.md; echo '## "+nextRelease+"' >CHANGELOG.md; "+commitAll+"; git rev-parse HEAD")
	steps := readSection(u.t, teamPage, "Upgrade")
	u.developer.paste(steps.block("checkout"), "COMMIT", release.Ends(0).Prints(`(?m)^([0-9a-f]{40,})$`)).Ends(0)
	u.administrator.paste(steps.block("create-policy-version"), "ARN", "arn:aws:iam::"+account+":policy/BlindpostBoundary").Ends(0)
	u.commit()
}

// addOptions commits those of teamOptions that cdk.json lacks. The next push deploys them.
func (u *team) addOptions(e *emulator, admitted string) {
	e.createSubscribedTopic(u.t, "on-call")
	before, err := os.ReadFile(u.projectFile())
	must(u.t, err)
	for key, value := range teamOptions.context(u.t) {
		if !strings.Contains(string(before), key) {
			addKeys(u.t, u.projectFile(), strconv.Quote(key)+": "+encode(u.t, value)+",")
		}
	}
	replaceIn(u.t, u.projectFile(), fromScenario, admitted)
	u.commit()
}

// tryTheBrake follows the guide's trial, in which the sweeper must close the APIs from within its boundary. Its commit also
// opens the relay, and its revert must undo both changes.
func (u *team) tryTheBrake(e *emulator, job *workflowJob) {
	t := u.t
	trial := readSection(t, teamPage, "What a boundary must allow")
	addKeys(t, u.projectFile(), trial.find("Add `(.+?)` to `cdk.json`")+`"blindpost:admission": "open",`)
	change := u.commit()
	job.push().Shows("without blindpost:budget-email")

	outputs := e.outputs(t, "Blindpost")
	requests, err := strconv.ParseFloat(trial.find(`\$\(seq (\d+)\)`), 64)
	must(t, err)
	count := func() {
		e.countFlood(t, outputs["AppUrl"], "Count", requests)
		e.makeCountDue(t, outputs["TableName"])
		e.sweep(t, "Blindpost")
	}
	count()
	u.aws("Blindpost")(0, "status").Shows("brake engaged until", "access open to anybody", "brake-allowance")
	e.wantStatus(t, outputs["AppUrl"], http.StatusTooManyRequests)
	job.verify().Ends(3, "not verified")

	u.aws("Blindpost")(0, "release").Shows("The brake is released")
	u.revert(change)
	job.push("sweeper", "alarms, alarm topic", "Agentknock").Shows("a deployment reverts")
	count() // the default allowance covers these requests
	u.aws("Blindpost")(0, "status").Shows("access private").Lacks("brake engaged", "brake-allowance")
	e.wantStatus(t, outputs["AppUrl"], http.StatusOK)
}

func (e *emulator) wantStatus(t *testing.T, url string, want int) {
	t.Helper()
	res, err := e.http.Get(url)
	must(t, err)
	res.Body.Close()
	if res.StatusCode != want {
		t.Errorf("%s answers %d, want %d", url, res.StatusCode, want)
	}
}

// hotswapOpensUnseen shows what the guide warns of: the functions admit anybody, and the template does not say so.
func (j *workflowJob) hotswapOpensUnseen() {
	e := j.account
	j.script(e, owner, j.folder, "npx aws-cdk@2 deploy --hotswap -c blindpost:admission=open -c blindpost:brake-allowance=65").Ends(0, "--revert-drift")
	j.aws("Blindpost")(0, "status").Shows("access private")
	newComputer(j.t, e).wantPairingLink(e)
}

// wantPairingLink checks that the team's relay admits the computer.
func (c *computer) wantPairingLink(e *emulator) {
	outputs := e.outputs(c.t, "Blindpost")
	c.start("pair", "--relay", outputs["ApiUrl"], "--app-url", outputs["AppUrl"]).Expect(harness.LinkPattern)
}

func (e *emulator) wantBoundary(t *testing.T, stack, role string) {
	t.Helper()
	out, err := iam.NewFromConfig(e.config).GetRole(t.Context(), &iam.GetRoleInput{RoleName: e.resource(t, stack, role)})
	must(t, err)
	if out.Role.PermissionsBoundary == nil {
		t.Errorf("%s has no permissions boundary", role)
	}
}

func (e *emulator) wantTags(t *testing.T, stack string, want ...string) {
	t.Helper()
	out, err := cloudformation.NewFromConfig(e.config).DescribeStacks(t.Context(), &cloudformation.DescribeStacksInput{StackName: &stack})
	must(t, err)
	var got []string
	for _, tag := range out.Stacks[0].Tags {
		got = append(got, *tag.Key+"="+*tag.Value)
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		t.Errorf("the tags of %s are %q, want %q", stack, got, want)
	}
}
