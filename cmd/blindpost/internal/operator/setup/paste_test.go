//go:build linux && !noaws

package setup

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"blindpost/internal/test/rig"
)

func TestCommandInAnErrorWorksAsPasted(t *testing.T) {
	t.Parallel()
	const profile = "AdministratorAccess-123456789012-production-of-the-platform-team"
	m := newMachine(t, rig.NewCertificate(t))
	m.mockEmptyAccount()
	// The profile has no SSO session, so setup says how to log in.
	config := filepath.Join(t.TempDir(), "config")
	check(t, os.WriteFile(config, []byte("[profile "+profile+"]\nsso_region = eu-west-1\nsso_start_url = https://sso.invalid/start\n"+
		"sso_account_id = 123456789012\nsso_role_name = Deployer\n"), 0o600))
	m.env = append(m.env, "AWS_CONFIG_FILE="+config)
	check(t, os.WriteFile(filepath.Join(m.bin, "aws"), []byte("#!/bin/sh\nprintf '<%s>' \"$@\"\n"), 0o700))

	s := m.startInTerminal("setup", "--on", "aws", "--region", "eu-west-1", "--profile", profile).Ends(1)
	_, command, _ := strings.Cut(strings.ReplaceAll(s.Output.String(), "\r", ""), "again:\n")
	m.paste(command).Ends(0).Shows("<sso><login><--profile><" + profile + ">")
}
