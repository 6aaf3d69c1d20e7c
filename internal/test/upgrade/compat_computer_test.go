//go:build long

package upgrade

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"blindpost/internal/test/harness"
)

// computer is the home folder of a user of `blindpost ask`, for the scenarios that need more than a script can do.
type computer struct {
	testing.TB
	site   *site
	home   string
	binary string // of the commands
}

// computerBreaks starts the binary relay, runs a scenario with the binary commands, and returns the scenario's
// failures instead of failing t. The rate limit is off, so that no scenario waits for it.
func computerBreaks(t *testing.T, relay, commands string, scenario func(*computer)) []string {
	return computerBreaksAt(t, newSite(t), commands, func(c *computer) {
		c.site.serve(c, relay, "--messages-per-minute", "0")
		scenario(c)
	})
}

func computerBreaksAt(t *testing.T, s *site, commands string, scenario func(*computer)) []string {
	c := &computer{site: s, home: t.TempDir(), binary: commands}
	t.Cleanup(func() { execute(c.home, nil, c.binary, "daemon", "stop") })
	return breaksOf(t, func(t testing.TB) {
		c.TB = t
		scenario(c)
	})
}

func (c *computer) start(args ...string) *harness.Process {
	return c.startProgram(nil, c.binary, args...)
}

func (c *computer) startProgram(env []string, program string, args ...string) *harness.Process {
	return harness.Start(c, command(c.home, env, program, args...))
}

// install points the `blindpost` in PATH at the binary of the commands, as a package manager does, and returns
// that PATH.
func (c *computer) install() []string {
	bin := filepath.Join(c.home, "bin")
	check(os.RemoveAll(bin))
	check(os.Mkdir(bin, 0o700))
	check(os.Symlink(c.binary, filepath.Join(bin, "blindpost")))
	return []string{"PATH=" + bin + string(os.PathListSeparator) + os.Getenv("PATH")}
}

// wantJSON checks that a program succeeds, and that its output has all that is in want.
func (c *computer) wantJSON(p *harness.Process, want string) {
	if !harness.Includes(p.Ends(0).Stdout.String(), want) {
		c.Errorf("want %s from %v", want, p)
	}
}

func (c *computer) newPhone(o harness.PhoneOptions) *harness.Phone {
	o.TLS = c.site.tls()
	return harness.NewPhone(c, o)
}

func (c *computer) startPairing() *harness.Process {
	return c.start("pair", "--yes", "--name", "pocket", "--relay", "wss://"+c.site.address+"/v1/ws", "--ca", c.site.cert.Cert)
}

func (c *computer) pair(o harness.PhoneOptions) *harness.Phone {
	return c.newPhone(o).Pair(c.startPairing())
}

// permissionRequest is what a coding agent writes to its hook.
func permissionRequest(command string) string {
	return fmt.Sprintf(`{"hook_event_name":"PermissionRequest","cwd":"/srv/shop","tool_name":"Bash","tool_input":{"command":%q}}`, command)
}
