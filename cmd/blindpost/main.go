// Command blindpost is the relay in one binary, and the tools around it. This file is the command table; the commands are
// below internal/: computer/ reaches a phone, operator/ runs a relay, try/ demonstrates one, and cli/ is what they share.
package main

import (
	"context"
	"crypto/x509"
	"os"
	"os/signal"
	"runtime"
	"syscall"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/cli/ballast"
	"blindpost/cmd/blindpost/internal/computer/ask"
	"blindpost/cmd/blindpost/internal/computer/bridge"
	"blindpost/cmd/blindpost/internal/computer/hook"
	"blindpost/cmd/blindpost/internal/computer/mcp"
	"blindpost/cmd/blindpost/internal/computer/presence"
	"blindpost/cmd/blindpost/internal/computer/run"
	"blindpost/cmd/blindpost/internal/operator/admin"
	"blindpost/cmd/blindpost/internal/operator/app"
	"blindpost/cmd/blindpost/internal/operator/config"
	"blindpost/cmd/blindpost/internal/operator/cost"
	"blindpost/cmd/blindpost/internal/operator/deploy"
	"blindpost/cmd/blindpost/internal/operator/doctor"
	"blindpost/cmd/blindpost/internal/operator/push"
	"blindpost/cmd/blindpost/internal/operator/serve"
	"blindpost/cmd/blindpost/internal/operator/setup"
	"blindpost/cmd/blindpost/internal/try/bench"
	"blindpost/cmd/blindpost/internal/try/chat"
	"blindpost/cmd/blindpost/internal/try/demo"
)

// The Makefile and release builds set these: -ldflags "-X main.version=v1.2.3 -X main.commit=0123456789ab".
var version, commit string

// The headings of the help.
const (
	reach   = "Reach your phone"
	manage  = "Manage this computer's phones"
	operate = "Run a relay"
	try     = "Try and measure"
	about   = "About this program"
)

// commands is the command table. A new row appears in the help, the shell completion and the manual page. Its
// example and its common flags are in package cli.
func commands() cli.Table {
	return cli.Table{
		{Name: "setup", Group: reach, Common: true, Summary: "set up a relay and a phone, step by step", Run: setup.Run, Flags: setup.Flags},
		{Name: "ask", Group: reach, Common: true, Summary: "ask the phone for an approval or an answer", Run: ask.RunAsk, Flags: ask.AskFlags},
		{Name: "notify", Group: reach, Common: true, Summary: "send the phone a notification", Run: ask.RunNotify, Flags: ask.NotifyFlags},
		{Name: "run", Group: reach, Common: true, Summary: "run a command, and report its result to the phone", Run: run.Run, Flags: run.Flags},
		{Name: "expect", Group: reach, Common: true, Summary: "set an alarm that rings if this computer stops checking in", Run: ask.RunExpect, Flags: ask.ExpectFlags},
		{Name: "hook", Group: reach, Summary: hook.Summary(), Run: hook.Run, Flags: hook.Flags, Subcommands: hook.Subcommands()},
		{Name: "away", Group: reach, Summary: "let coding agents ring the phone at once", Run: presence.Away(hook.Broken), Flags: presence.AwayFlags},
		{Name: "back", Group: reach, Summary: "turn away mode off", Run: presence.RunBack, Flags: presence.BackFlags},
		{Name: "bridge", Group: reach, Summary: "forward notifications from programs that publish to ntfy", Run: bridge.Run, Flags: bridge.Flags},
		{Name: "mcp", Group: reach, Summary: "serve ask and notify to an MCP client", Run: mcp.Run, Flags: mcp.Flags},

		{Name: "status", Group: manage, Common: true, Summary: "check whether the phones would ring, and suggest fixes", Run: ask.RunStatus, Flags: ask.StatusFlags},
		{Name: "pair", Group: manage, Summary: "pair a phone, or pair your phones with other computers", Run: ask.RunPair, Flags: ask.PairFlags},
		{Name: "phones", Group: manage, Summary: "list the paired phones, or remove one", Run: ask.RunPhones, Flags: ask.PhonesFlags, Subcommands: ask.PhonesSubcommands()},
		{Name: "move", Group: manage, Summary: "switch this computer to its relay's new address", Run: ask.RunMove, Flags: ask.MoveFlags},
		{Name: "export", Group: manage, Summary: "print a pairing as one secret, for CI or a container", Run: ask.RunExport, Flags: ask.ExportFlags},
		{Name: "daemon", Group: manage, Summary: "show, stop or run the background process of ask", Run: ask.RunDaemon, Flags: ask.DaemonFlags, Subcommands: ask.DaemonSubcommands()},

		{Name: "serve", Group: operate, Summary: "run the relay", Run: serve.Run, Flags: config.Flags},
		{Name: "aws", Group: operate, Summary: "deploy a personal relay to AWS, show it or remove it", Run: deploy.Run, Flags: deploy.Flags, Subcommands: deploy.Subcommands()},
		{Name: "doctor", Group: operate, Summary: "check a relay from outside", Run: doctor.Run, Flags: doctor.Flags},
		{Name: "health", Group: operate, Summary: "check that the relay on this machine is ready", Run: serve.RunHealth, Flags: serve.HealthFlags},
		{Name: "admin", Group: operate, Summary: "inspect, manage and back up a relay", Run: admin.Run, Flags: admin.Flags, Subcommands: admin.Subcommands()},
		{Name: "settings", Group: operate, Summary: "print a settings file with every default, or check settings", Run: serve.RunSettings, Flags: serve.SettingsFlags, Subcommands: serve.SettingsSubcommands()},
		{Name: "migrate", Group: operate, Summary: "move a stopped relay between its file and DynamoDB", Run: admin.RunMigrate, Flags: admin.MigrateFlags},
		{Name: "push", Group: operate, Summary: "send a test push, and explain the provider's answer", Run: push.Run, Flags: push.Flags, Subcommands: push.Subcommands()},
		{Name: "app", Group: operate, Summary: "export the web app for a static host", Run: app.Run, Flags: app.Flags, Subcommands: app.Subcommands()},
		{Name: "cost", Group: operate, Summary: "estimate the relay's monthly cost on AWS", Run: cost.Run, Flags: cost.Flags},

		{Name: "demo", Group: try, Summary: "run a relay and its clients, and check the guarantees", Run: demo.Run, Flags: demo.Flags},
		{Name: "agent", Group: try, Summary: "run a Skald agent: pair a client and chat with it", Run: chat.RunAgent, Flags: chat.AgentFlags},
		{Name: "client", Group: try, Summary: "run a Skald client: pair with an agent and chat with it", Run: chat.RunClient, Flags: chat.ClientFlags},
		{Name: "bench", Group: try, Summary: "benchmark a relay", Run: bench.Run, Flags: bench.Flags},

		{Name: "version", Group: about, Summary: "print the version", Run: cli.RunVersion, Flags: cli.VersionFlags},
		{Name: "completion", Group: about, Summary: "print the completion script for bash, zsh or fish", Run: cli.Completion(commands), Subcommands: cli.Shells()},
		{Name: "manual", Group: about, Summary: "print the manual page, for man", Run: cli.Manual(commands)},
	}
}

func main() {
	ballast.Drop()
	cli.Linked = cli.Build{Version: version, Revision: commit}
	if needsFallbackRoots(runtime.GOOS, os.Getenv, rootFiles) {
		x509.SetFallbackRoots(fallbackRoots())
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	e := cli.Env{Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr, Environ: os.Environ()}
	status := commands().Run(ctx, e, os.Args[1:])
	stop()
	os.Exit(status)
}
