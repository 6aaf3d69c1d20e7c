//go:build unix

package ask

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"blindpost/internal/test/harness"
)

// export returns the computer's state as a secret.
func (c *computer) export() string {
	c.stopDaemon()
	p := c.with("XDG_CONFIG_HOME="+c.t.TempDir()).start("export", "--state", c.state())
	return strings.TrimSpace(p.Ends(0, "Whoever has it", "export again").Stdout.String())
}

// runner returns another machine, such as a CI runner, which has these further variables and no state file.
func (c *computer) runner(variables ...string) *computer {
	r := c.with(append(variables, "TMPDIR="+c.t.TempDir())...)
	r.config = c.t.TempDir()
	c.t.Cleanup(func() { r.start("daemon", "stop").Wait() })
	return r
}

func TestOneSecretIsEnough(t *testing.T) {
	t.Parallel()
	c := newComputer(t)
	p := c.pairSkaldApp("phone")
	secret := c.export()
	file := filepath.Join(t.TempDir(), "secret")
	ok(t, os.WriteFile(file, []byte(secret[:40]+"\r\n"+secret[40:]+"\n"), 0o600))
	for i, variable := range []string{"BLINDPOST_SECRET=" + secret, "BLINDPOST_SECRET_FILE=" + file} {
		r := c.runner(variable)
		r.start("notify", fmt.Sprint("Job ", i)).Ends(0)
		copies(t, p, fmt.Sprint("Job ", i))
		ask := r.start("ask", fmt.Sprint("Gate ", i))
		card := p.Request(fmt.Sprint("Gate ", i))
		// Only Linux shows the environment of a process.
		if environ, _ := os.ReadFile(fmt.Sprintf("/proc/%d/environ", r.runningDaemon())); strings.Contains(string(environ), secret) {
			t.Error("the secret is in the environment of the background process")
		}
		p.Respond(card, harness.Yes)
		ask.Ends(0)
		r.start("phones", "remove", "phone").Ends(1, "export it again")
		r.start("notify", "--state", filepath.Join(t.TempDir(), "other.json"), "The flag counts").Ends(statusFailed, "other.json")
		r.stopDaemon()
		for _, dir := range []string{r.config, r.env().Variable("TMPDIR")} {
			ok(t, filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
				if err == nil && d.Type().IsRegular() && len(must(os.ReadFile(path))) > 0 {
					t.Errorf("the job has left data in %s, want only empty files", path)
				}
				return err
			}))
		}
	}
}

func TestRunnersThatShareASecretTakeTurns(t *testing.T) {
	t.Parallel()
	c := newComputer(t)
	p := c.pairSkaldApp("phone")
	secret := "BLINDPOST_SECRET=" + c.export()
	var jobs []*harness.Process
	for i := range 8 {
		jobs = append(jobs, c.runner(secret).start("notify", fmt.Sprint("Job ", i)))
	}
	for _, job := range jobs {
		job.Ends(0)
	}
	p.Settle()
	for i, job := range jobs {
		if n := copies(t, p, fmt.Sprint("Job ", i)); n > 1 && !strings.Contains(job.Stderr.String(), "twice") {
			t.Errorf("it came %d times, without a warning: %v", n, job)
		}
	}
}

// The relay allows one connection for each identity, so a second job with the same secret disconnects the first. The
// first job must then ask again with a new card.
func TestADisplacedAskAsksAgain(t *testing.T) {
	t.Parallel()
	c := newComputer(t)
	p := c.pairSkaldApp("phone")
	secret := "BLINDPOST_SECRET=" + c.export()
	ask := c.runner(secret).start("ask", "Deploy?")
	old := p.Request("Deploy?")
	c.runner(secret).start("notify", "Another job").Ends(0)
	ask.Prints("another copy of this state")
	p.Respond(nextCard(p, old), harness.Yes)
	ask.Ends(0)
}
