//go:build unix

package ask

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"blindpost/internal/harness"

	"go.yaml.in/yaml/v4"

	"blindpost/internal/card"
	"blindpost/internal/inbox"
)

// recipe returns the first code block under a heading of the manual.
func recipe(t *testing.T, heading string) string {
	t.Helper()
	page := must(os.ReadFile("../../../../../docs/recipes.md"))
	found := regexp.MustCompile("(?s)# " + heading + "\n[^#]*?(?:#[a-z][^#]*?)*```\\w+\n(.*?)```").FindSubmatch(page)
	if found == nil {
		t.Fatalf("there is no recipe under %q", heading)
	}
	return string(found[1])
}

// shell runs a script in a new home directory. programs are pairs of a name and a script. They are in that
// directory beside blindpost, and it is first in the PATH.
func (c *computer) shell(script string, programs ...string) *harness.Process {
	home := c.t.TempDir()
	// A shell writes them: a file that this process has open while another test forks cannot be executed.
	install := exec.Command("sh", append([]string{"-ec", `while [ $# != 0 ]; do printf '#!/bin/sh\n%s\n' "$2" >"$1"; chmod +x "$1"; shift 2; done`, "sh"}, programs...)...)
	install.Dir = home
	ok(c.t, install.Run())
	ok(c.t, os.Symlink(c.binary, filepath.Join(home, "blindpost")))
	cmd := exec.Command("sh", "-c", script)
	cmd.Dir = home
	return c.with("HOME="+home, "PATH="+home+":"+os.Getenv("PATH")).launch(cmd)
}

func TestRecipeForCron(t *testing.T) {
	t.Parallel()
	c := newComputer(t)
	app := c.pair("phone")
	job := regexp.MustCompile(`(?m)^(?:[\d*]+ ){5}([^%\n]+)$`).FindStringSubmatch(recipe(t, "cron"))[1]
	c.shell(job, "backup.sh", "echo fine").Ends(0).WantStdout("fine\n")
	c.shell(job, "backup.sh", "echo no space >&2; exit 2").Ends(2, "no space")
	wantReport(t, app, `high|Failed: Nightly backup|Exit status 2 .*no space`)
}

func TestRecipeForSystemd(t *testing.T) {
	t.Parallel()
	c := newComputer(t)
	app := c.pair("phone")
	_, line, _ := strings.Cut(recipe(t, "systemd"), "ExecStart=")
	line = strings.NewReplacer("%i", "db.service", "$$", "$", "\\\n", " ").Replace(line)
	// For a unit that has failed, systemctl exits 3.
	c.shell(line, "systemctl", `echo "$6: Active: failed"; exit 3`, "journalctl", `echo "$5: no space"`, "sleep", `echo "pause of $1"`).Ends(0).WantStdout("pause of 15m\n")
	wantReport(t, app, `high|db.service failed|db.service: Active: failed.db.service: no space`)
}

func TestRecipeForRootsMail(t *testing.T) {
	t.Parallel()
	c := newComputer(t)
	app := c.pair("phone")
	script := strings.Replace(recipe(t, "Root's mail"), "PATH=", "PATH=$HOME:", 1)
	const mail = "From: root (Cron Daemon)\nTo: root\nSubject: Cron <root@nas> backup.sh\nX-Cron-Env: <KEY=private>\n\nno space\n"
	c.shell("./sendmail -FCronDaemon -i -B8BITMIME -oem root", "sendmail", script).Input(mail).Ends(0)
	if got := nextNotification(app); got != (inbox.Notification{Title: "Cron <root@nas> backup.sh", Body: "no space", Source: "mail"}) {
		t.Errorf("the phone has %+v, want the mail's subject and text, from the source mail", got)
	}
}

func TestRecipeForACIJob(t *testing.T) {
	t.Parallel()
	c := newComputer(t)
	app := c.pair("phone")
	var steps []struct {
		Env map[string]string
		Run string
	}
	ok(t, yaml.Unmarshal([]byte(recipe(t, "A CI job")), &steps))
	variables := []string{"GITHUB_REPOSITORY=ana/shop"}
	for name := range steps[0].Env {
		variables = append(variables, name+"="+c.export())
	}
	c.runner(variables...).shell(steps[0].Run, "make", `echo "secret: ${BLINDPOST_SECRET-none}"; exit 2`).Ends(2).WantStdout("secret: none\n")
	wantReport(t, app, `high|Failed: Tests of ana/shop|Exit status 2 .*`)
}

func TestRecipeForADeployGate(t *testing.T) {
	t.Parallel()
	c := newComputer(t)
	work := c.pair("work")
	for status, output := range []string{"apply plan.out\n", ""} {
		gate := c.shell(recipe(t, "A deploy gate"), "terraform", fmt.Sprintf(`[ $1 = apply ] && echo "$@" || echo "plan %d"`, status))
		shown := work.RequestWhere("the plan", func(r harness.Request) bool { return r.Card.Blocks[0].Content() == fmt.Sprint("plan ", status) })
		work.Respond(shown, card.Response{Yes: status == 0})
		gate.Ends(status).WantStdout(output)
	}
}

// bridge starts one, and returns it with its address and its token.
func (c *computer) bridge(flags ...string) (p *harness.Process, address, token string) {
	p = c.start(append([]string{"bridge", "--listen=127.0.0.1:0"}, flags...)...)
	address = strings.TrimSuffix(p.Prints(`127\.0\.0\.1:\d+;`), ";")
	return p, address, strings.TrimSpace(c.start("bridge", "--print-token").Ends(0).Stdout.String())
}

func TestTheBridgeReachesThePhone(t *testing.T) {
	t.Parallel()
	c := newComputer(t)
	p, address, token := c.bridge()
	post := func(query, padding string, want int) {
		t.Helper()
		r := must(http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+address+"/nas?"+query, strings.NewReader("95% full")))
		r.Close = true
		r.Header.Set("Padding", padding)
		answer := must(http.DefaultClient.Do(r))
		answer.Body.Close()
		if answer.StatusCode != want {
			t.Fatalf("%s, want %d: %v", answer.Status, want, p)
		}
	}
	post("auth="+token, "", http.StatusServiceUnavailable)
	app := c.pair("phone")
	post("t=Forged", "", http.StatusUnauthorized)
	post("auth="+token, strings.Repeat("x", 80_000), http.StatusRequestHeaderFieldsTooLarge)
	post("t=Disk&p=5&auth="+token, "", http.StatusOK)
	if got := nextNotification(app); got != (inbox.Notification{Title: "Disk", Body: "95% full", Source: "nas", Priority: "high"}) {
		t.Errorf("the phone has %+v, want the published alert with high priority", got)
	}
	p.Signal(syscall.SIGTERM)
	if log := p.Ends(0).Stderr.String(); strings.Contains(log, token) || strings.Contains(log, "full") {
		t.Errorf("the log has the token or the text: %s", log)
	}
}
