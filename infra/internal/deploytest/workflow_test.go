//go:build others && linux

package deploytest

import (
	"cmp"
	"encoding/base64"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	"go.yaml.in/yaml/v4"

	"blindpost/internal/test/harness"
)

const (
	teamWorkflow   = ".github/workflows/deploy.yml"
	teamRepository = "acme@12/relay@34"
)

// workflow is the part of a GitHub workflow that workflowJob follows.
type workflow struct {
	Permissions map[string]string
	Jobs        map[string]struct {
		Permissions map[string]string
		Defaults    struct{ Run map[string]string }
		Steps       []struct {
			Uses, Run string
			With      map[string]string
		}
	}
}

func readWorkflow(t *testing.T, repository string) (w workflow) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(repository, teamWorkflow))
	must(t, err)
	must(t, yaml.Unmarshal(text, &w))
	return w
}

// workflowJob runs the commands of a team's workflow. Its actions do not run: checkOut and signIn take the place of two.
type workflowJob struct {
	*deployer
	account             *emulator
	role                string
	origin, workspace   string   // the team's repository, and the runner's clone of it
	folder              string   // in which the commands run
	submodules          bool     // the checkout includes them
	goFiles             []string // that setup-go reads
	signedOut, signedIn []string // the commands before and after the sign-in
}

func (u *deployer) newJob(e *emulator, repository string) *workflowJob {
	w := readWorkflow(u.t, repository)
	deploy := w.Jobs["deploy"]
	permissions := deploy.Permissions
	if permissions == nil { // a job's permissions replace the workflow's as a whole
		permissions = w.Permissions
	}
	if permissions["id-token"] != "write" || permissions["contents"] != "read" {
		u.t.Errorf("the job has the permissions %v, want those of the checkout and of the sign-in", permissions)
	}
	job := &workflowJob{deployer: u, origin: repository, workspace: u.t.TempDir()}
	job.folder = filepath.Join(job.workspace, deploy.Defaults.Run["working-directory"])
	for _, step := range deploy.Steps {
		action, _, _ := strings.Cut(step.Uses, "@")
		switch {
		case action == "actions/checkout":
			job.submodules = step.With["submodules"] == "true"
		case action == "actions/setup-go":
			job.goFiles = []string{step.With["go-version-file"], cmp.Or(step.With["cache-dependency-path"], "go.sum")}
		case action == "aws-actions/configure-aws-credentials":
			job.role = step.With["role-to-assume"]
			job.account = e.in(step.With["aws-region"])
		case step.Run != "" && job.role == "":
			job.signedOut = append(job.signedOut, step.Run)
		case step.Run != "":
			job.signedIn = append(job.signedIn, step.Run)
		}
	}
	if job.role == "" || len(job.signedIn) != 2 {
		u.t.Fatalf("the workflow takes the role %q and then runs %q, want a role, the deployment and the verification", job.role, job.signedIn)
	}
	return job
}

// script starts a script in a folder. Like a step on GitHub, it ends at its first failure.
func (u *deployer) script(e *emulator, as aws.Credentials, folder, script string) *harness.Process {
	u.t.Helper()
	return start(u.t, u.environment(e, as), "sh", "-ec", "cd \"$0\"\n"+script, folder).Input("")
}

// checkOut runs the steps before the sign-in, on what the team has committed. The workspace is reused, to save linking.
func (j *workflowJob) checkOut() {
	j.t.Helper()
	checkout := "git init; git pull '" + j.origin + "' main"
	if j.submodules {
		checkout += "; git submodule update --init"
	}
	j.script(j.account, aws.Credentials{}, j.workspace, checkout).Ends(0)
	for _, file := range j.goFiles {
		_, err := os.ReadFile(filepath.Join(j.workspace, file))
		must(j.t, err)
	}
	for _, command := range j.signedOut {
		j.script(j.account, aws.Credentials{}, j.folder, command).Ends(0)
	}
}

// signIn presents a token as GitHub's for a trigger, but unsigned, because ministack checks only the claims.
func (j *workflowJob) signIn(trigger string) (aws.Credentials, error) {
	part := func(v object) string { return base64.RawURLEncoding.EncodeToString([]byte(encode(j.t, v))) }
	claims := object{"iss": "https://token.actions.githubusercontent.com", "aud": "sts.amazonaws.com", "sub": "repo:" + teamRepository + ":" + trigger}
	out, err := sts.NewFromConfig(j.account.config).AssumeRoleWithWebIdentity(j.t.Context(), &sts.AssumeRoleWithWebIdentityInput{
		RoleArn:          &j.role,
		RoleSessionName:  aws.String("GitHubActions"),
		WebIdentityToken: aws.String(part(object{"alg": "none"}) + "." + part(claims) + "."),
	})
	if err != nil {
		return aws.Credentials{}, err
	}
	c := out.Credentials
	return aws.Credentials{AccessKeyID: *c.AccessKeyId, SecretAccessKey: *c.SecretAccessKey, SessionToken: *c.SessionToken}, nil
}

// step starts a command of the job, as it runs after the sign-in.
func (j *workflowJob) step(command string) *harness.Process {
	j.t.Helper()
	session, err := j.signIn("ref:refs/heads/main")
	must(j.t, err)
	return j.script(j.account, session, j.folder, "export CI=true AWS_SESSION_TOKEN='"+session.SessionToken+"'\n"+command)
}

// deploy checks out the newest commit, and starts its deployment.
func (j *workflowJob) deploy() *harness.Process {
	j.t.Helper()
	j.checkOut()
	return j.step(j.signedIn[0])
}

func (j *workflowJob) verify() *harness.Process { return j.step(j.signedIn[1]) }

// push runs the job, and checks that it has verified the relay without a warning, and with these checks among the others.
// It returns the deployment.
func (j *workflowJob) push(checks ...string) *harness.Process {
	j.t.Helper()
	// The CDK goes on with the caller's own credentials if it may not assume a role.
	deployment := j.deploy().Ends(0).Lacks("could not be used to assume")
	wantVerified(j.verify(), append(checks, "brake", "revocation")...).Lacks("warning")
	j.account.wantOnlyKnown(j.t, j.account.outputs(j.t, "Blindpost")["TableName"], j.id())
	return deployment
}
