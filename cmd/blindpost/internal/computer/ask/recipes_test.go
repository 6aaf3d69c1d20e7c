//go:build unix

package ask

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"blindpost/internal/test/harness"

	"go.yaml.in/yaml/v4"

	"blindpost/internal/app/card"
	"blindpost/internal/app/inbox"
)

func manual(page string) string { return string(must(os.ReadFile("../../../../../docs/app/" + page))) }

// recipe returns the first code block under a heading of the manual.
func recipe(t *testing.T, heading string) string {
	t.Helper()
	found := regexp.MustCompile("(?s)# " + heading + "\n[^#]*?(?:#[a-z][^#]*?)*```\\w+\n(.*?)```").FindStringSubmatch(manual("recipes.md"))
	if found == nil {
		t.Fatalf("there is no recipe under %q", heading)
	}
	return found[1]
}

// shell runs a script in a new home directory. programs are pairs of a name and a script. They are in that
// directory beside blindpost, and it is first in the PATH.
func (c *computer) shell(script string, programs ...string) *harness.Process {
	home := c.t.TempDir()
	c.writePrograms(home, programs...)
	ok(c.t, os.Symlink(c.binary, filepath.Join(home, "blindpost")))
	cmd := exec.Command("sh", "-c", script)
	cmd.Dir = home
	return c.with("HOME="+home, "PATH="+home+":"+os.Getenv("PATH")).launch(cmd)
}

// writePrograms leaves the writing to a shell: a file that this process has open while another test forks cannot be executed.
func (c *computer) writePrograms(folder string, programs ...string) {
	install := exec.Command("sh", append([]string{"-ec", `while [ $# != 0 ]; do printf '#!/bin/sh\n%s\n' "$2" >"$1"; chmod +x "$1"; shift 2; done`, "sh"}, programs...)...)
	install.Dir = folder
	ok(c.t, install.Run())
}

// userFolders are where a user's `make install` puts the binary: by default, and with the README's PREFIX.
var userFolders = []string{"go/bin", ".local/bin"}

// localBin is the folder of a test's home that stands for /usr/local/bin, where `sudo make install` puts the binary.
const localBin = "usr-local-bin"

// installedIn returns a home in which blindpost is only in one folder. It also has programs, as in [computer.shell].
// The binary is a script that chooses this computer's state, so that it works in an empty environment.
func (c *computer) installedIn(folder string, programs ...string) (home string) {
	binary := fmt.Sprintf(`%s XDG_CONFIG_HOME='%s' exec '%s' "$@"`, asBlindpost, c.config, c.binary)
	home = c.t.TempDir()
	ok(c.t, os.MkdirAll(filepath.Join(home, folder), 0o700))
	c.writePrograms(home, append(programs, folder+"/blindpost", binary)...)
	return home
}

// asCron runs a command with the variables and in the folder that cron gives it. A folder with only env and sh replaces
// cron's PATH, and [localBin] replaces /usr/local/bin, because this machine may have a blindpost of its own in either.
func (c *computer) asCron(home, command string) *harness.Process {
	system := c.t.TempDir()
	for _, program := range []string{"/usr/bin/env", "/bin/sh"} {
		ok(c.t, os.Symlink(program, filepath.Join(system, filepath.Base(program))))
	}
	folders := strings.NewReplacer("PATH=/usr/bin:/bin", "PATH='"+system+"'", "/usr/local/bin", "~/"+localBin)
	cmd := exec.Command("/bin/sh", "-c", folders.Replace(command))
	cmd.Dir = home
	cmd.Env = []string{"HOME=" + home, "PATH=" + system, "SHELL=/bin/sh"}
	return harness.Start(c.t, cmd)
}

// cronJobs returns the commands in all crontabs of a page. A percent sign would end a command.
func cronJobs(t *testing.T, page string) (commands []string) {
	t.Helper()
	job := regexp.MustCompile(`^(?:@reboot|(?:[-\d*/]+ +){4}[-\d*/]+) +([^%\n]+)\n$`)
	for _, crontab := range regexp.MustCompile("(?s)```crontab\n(.*?)```").FindAllStringSubmatch(manual(page), -1) {
		for line := range strings.Lines(crontab[1]) {
			found := job.FindStringSubmatch(line)
			if found == nil {
				t.Fatalf("%s has %q in a crontab, want only jobs", page, line)
			}
			commands = append(commands, found[1])
		}
	}
	if len(commands) == 0 {
		t.Fatalf("%s has no crontab", page)
	}
	return commands
}

// cronTest returns the command with which the recipe tests its PATH.
func cronTest() string {
	return regexp.MustCompile("(?s)```sh\n(env -i .*?)```").FindStringSubmatch(manual("recipes.md"))[1]
}

func TestRecipeForCron(t *testing.T) {
	t.Parallel()
	c := newComputer(t)
	app := c.pair("phone")
	job := cronJobs(t, "recipes.md")[0]
	for _, folder := range userFolders {
		c.asCron(c.installedIn(folder), cronTest()).Ends(0)
		if got := nextNotification(app); got.Body != "Test from cron" {
			t.Errorf("after the test the phone has %+v, want its text", got)
		}
	}
	c.start("expect", "--list").Ends(0, "no alarms")
	c.asCron(c.installedIn(userFolders[0], "backup.sh", "echo fine"), job).Ends(0).WantStdout("fine\n")
	c.asCron(c.installedIn(userFolders[1], "backup.sh", "echo no space >&2; exit 2"), job).Ends(2, "no space")
	wantReport(t, app, `high|Failed: Nightly backup|Exit status 2 .*no space`)
}

func TestEachCrontabFindsTheBinary(t *testing.T) {
	t.Parallel()
	c := computerAt(t, unlimitedRelay(t))
	c.pair("phone")
	for _, folder := range userFolders {
		home := c.installedIn(folder, "sync.sh", "true")
		for _, job := range slices.Concat(cronJobs(t, "alarms.md"), cronJobs(t, "notify.md")) {
			c.asCron(home, job).Ends(0)
		}
	}
	c.start("expect", "--list").Ends(0, "nas", "Sync")
}

// A job inherits the PATH of its line, and must still get the programs that cron alone would give it.
func TestNoCrontabHidesASystemProgram(t *testing.T) {
	t.Parallel()
	c := computerAt(t, unlimitedRelay(t))
	c.pair("phone")
	for _, folder := range userFolders {
		home := c.installedIn(folder, folder+"/env", "exit 9", "backup.sh", "env", "sync.sh", "env")
		for _, job := range append(cronJobs(t, "alarms.md"), cronJobs(t, "recipes.md")[0]) {
			c.asCron(home, job).Ends(0)
		}
	}
}

func TestNoCrontabPrefersAUsersOldBinary(t *testing.T) {
	t.Parallel()
	c := newComputer(t)
	home := t.TempDir()
	for _, folder := range append([]string{localBin}, userFolders...) {
		ok(t, os.MkdirAll(filepath.Join(home, folder), 0o700))
		c.writePrograms(home, folder+"/blindpost", "echo "+folder+" >&2")
	}
	commands := slices.Concat(cronJobs(t, "recipes.md"), cronJobs(t, "alarms.md"), cronJobs(t, "notify.md"))
	for _, command := range append(commands, cronTest()) {
		c.asCron(home, command).Ends(0, localBin)
	}
}

func TestRecipeForSystemd(t *testing.T) {
	t.Parallel()
	c := newComputer(t)
	app := c.pair("phone")
	_, line, _ := strings.Cut(recipe(t, "systemd"), "ExecStart=")
	for i, folder := range userFolders {
		unit := fmt.Sprintf("db%d.service", i)
		command := strings.NewReplacer("%i", unit, "$$", "$", "\\\n", " ").Replace(line)
		// For a unit that has failed, systemctl exits 3.
		home := c.installedIn(folder, "systemctl", `echo "$6: Active: failed"; exit 3`, "journalctl", `echo "$5: no space"`, "sleep", `echo "pause of $1"`)
		c.asCron(home, "PATH=$HOME:$PATH "+command).Ends(0).WantStdout("pause of 15m\n")
		wantReport(t, app, fmt.Sprintf(`high|%s failed|%[1]s: Active: failed.%[1]s: no space`, unit))
	}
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
	c.runner(variables...).shell(steps[0].Run, "make", `echo "secret: ${BLINDPOST_SECRET-none}"; exit 2`).Ends(2)
	wantReport(t, app, `high|Failed: Tests of ana/shop|Exit status 2 .*secret: none`)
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
