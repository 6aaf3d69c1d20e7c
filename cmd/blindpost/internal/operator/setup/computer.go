package setup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/cli/dial"
	"blindpost/cmd/blindpost/internal/cli/terminal"
	"blindpost/cmd/blindpost/internal/operator/localrelay"
	"blindpost/internal/util/atomicfile"
)

const (
	firstLocalPort = 18443
	startWait      = time.Minute
	changesHeading = "This costs nothing. It will:"
)

// localPlan is the desired state of the relay on this computer.
type localPlan struct {
	localrelay.Record
	// file is the relay's settings file, and content is what to write to it. content is "" if the
	// file exists, because the user may have edited it.
	file, content string
	admitted      bool // the file admits this computer
	service       service
}

// runHere runs the relay as a service of the user, on loopback and behind `tailscale serve`. It changes only what
// is missing, so it also repairs and upgrades that relay.
func (s *setup) runHere(ctx context.Context) (relay, error) {
	s.lastRecord, _ = localrelay.Load(s.env) // a damaged record is written again
	plan, err := s.planLocalRelay(ctx)
	if err != nil {
		return relay{}, err
	}
	t, err := s.findTailscale(ctx)
	if err != nil {
		return relay{}, errors.Join(s.repairWithoutTailscale(ctx, plan), err)
	}
	port, served, err := t.choosePort(ctx, plan.Listen, s.httpsPort, s.previousPort(plan, t.node.Host))
	if err != nil {
		return relay{}, err
	}
	plan.URL = relayAt(t.node.Host, port)
	if err := s.checkMove(ctx, plan.URL); err != nil {
		return relay{}, err
	}
	changes := plan.changes()
	if !served {
		changes = append(changes, "run `tailscale "+strings.Join(serveArguments(port, plan.Listen), " ")+"`, which opens the relay to your tailnet only")
	}
	if err := s.confirmChanges(ctx, changesHeading, changes); err != nil {
		return relay{}, err
	}
	if err := s.startLocalRelay(ctx, plan); err != nil {
		return relay{}, err
	}
	if runtime.GOOS == "linux" {
		s.offerLinger(ctx)
	}
	if err := t.serve(ctx, port, plan.Listen); err != nil {
		return relay{}, err
	}
	if err := s.saveRecord(plan.Record); err != nil {
		return relay{}, err
	}
	if err := t.awaitServed(ctx, plan.Record); err != nil {
		return relay{}, err
	}
	s.say("The phone needs Tailscale turned on to pair and to answer. Do not rename this computer or the tailnet: phones keep their keys under the address. %s", plan.service.note)
	return relay{url: plan.URL, admitAt: "here"}, nil
}

// repairWithoutTailscale starts a relay that an earlier run has made, because that can push without Tailscale.
func (s *setup) repairWithoutTailscale(ctx context.Context, plan localPlan) error {
	if s.lastRecord.URL == "" || plan.content != "" {
		return nil
	}
	plan.URL = s.lastRecord.URL
	if err := s.confirmChanges(ctx, changesHeading, plan.changes()); err != nil {
		return err
	}
	if err := s.startLocalRelay(ctx, plan); err != nil {
		return err
	}
	s.say("The relay runs and can ring the phones, but they cannot answer.")
	return s.saveRecord(plan.Record)
}

// previousPort returns the port at which the phones expect an existing relay on this host, or 0.
func (s *setup) previousPort(plan localPlan, host string) int {
	for _, r := range []localrelay.Record{s.lastRecord, {URL: s.stored.Relay}} {
		if at, port := r.Address(); at == host && plan.content == "" {
			return port
		}
	}
	return 0
}

func (s *setup) saveRecord(r localrelay.Record) error {
	doc, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return err
	}
	return writeFile(localrelay.RecordFile(s.env), string(doc)+"\n")
}

func (p localPlan) changes() (changes []string) {
	if p.content != "" {
		changes = append(changes, fmt.Sprintf("write %s, for a relay at %s with its data in %s", p.file, p.Listen, p.DataDir))
	} else if !p.admitted {
		changes = append(changes, "admit this computer at the relay of "+p.file)
	}
	if p.service.outdated {
		changes = append(changes, fmt.Sprintf("write %s, and start %s as a service of your user", p.service.file, p.Program))
	}
	return changes
}

func (s *setup) planLocalRelay(ctx context.Context) (localPlan, error) {
	plan := localPlan{
		file:    localrelay.SettingsFile(s.env),
		Program: s.self,
		Build:   cli.BuildInfo().String(),
	}
	err := checkServicePaths(s.self, plan.file, s.env.Variable("HOME"))
	if err != nil {
		return plan, err
	}
	if plan.service, err = s.serviceFor(ctx, runtime.GOOS, plan.file); err != nil {
		return plan, err
	}
	if _, err := os.Stat(plan.file); !errors.Is(err, fs.ErrNotExist) {
		own, err := localrelay.ReadSettings(plan.file)
		plan.Listen = own.Listen
		plan.DataDir = own.DataDir
		plan.admitted = slices.Contains(own.Admitted, s.id)
		if err == nil && s.listen != "" && s.listen != own.Listen {
			err = fmt.Errorf("--listen is for a new relay, and %s has %s", plan.file, own.Listen)
		}
		return plan, err
	}
	if plan.Listen, err = freeAddress(s.listen); err != nil {
		return plan, err
	}
	plan.DataDir = s.defaultDataDir()
	plan.admitted = true
	plan.content = fmt.Sprintf("# The relay behind `tailscale serve`. `blindpost setup` wrote this file, and keeps your changes.\n"+
		"listen: %q\nbehind-proxy: 127.0.0.1,::1\nmetrics-listen: \"off\"\ndata-dir: %q\n%s", plan.Listen, plan.DataDir, admissionSettings(s.id))
	return plan, nil
}

func (s *setup) defaultDataDir() string {
	return filepath.Join(s.folder("XDG_DATA_HOME", ".local/share"), "blindpost")
}

// folder returns the folder that an XDG variable names, or else its default in the home.
func (s *setup) folder(variable, inHome string) string {
	if dir := s.env.Variable(variable); filepath.IsAbs(dir) {
		return dir
	}
	return filepath.Join(s.home, inHome)
}

// freeAddress returns wanted if nothing listens there. If wanted is "", it picks a free port below
// the ephemeral range, so that no outgoing connection takes the port after the next boot.
func freeAddress(wanted string) (string, error) {
	candidates := []string{wanted}
	if wanted == "" {
		candidates = nil
		for port := range 100 {
			candidates = append(candidates, "127.0.0.1:"+strconv.Itoa(firstLocalPort+port))
		}
	}
	var err error
	for _, address := range candidates {
		var l net.Listener
		if l, err = net.Listen("tcp", address); err == nil {
			return address, l.Close()
		}
	}
	return "", fmt.Errorf("failed to find a free port for the relay: %w", err)
}

func (s *setup) startLocalRelay(ctx context.Context, plan localPlan) error {
	if plan.content != "" {
		if err := errors.Join(os.MkdirAll(plan.DataDir, 0o700), writeFile(plan.file, plan.content)); err != nil {
			return err
		}
	}
	// An upgrade is detected by the record, which is written last. The service's file may already
	// be up to date after a run whose restart failed.
	upgraded := s.lastRecord.Program != plan.Program || s.lastRecord.Build != plan.Build
	notReady := plan.Ready(ctx)
	hasChanged := plan.content != "" || upgraded
	if dial.IsUnavailable(notReady) && !hasChanged { // on a full disk it may not start again
		return s.explainNotReady(notReady)
	}
	restart := hasChanged || notReady != nil
	if restart || plan.service.outdated {
		s.say("Starting the relay.")
	}
	if err := plan.service.install(ctx, restart); err != nil {
		return err
	}
	if err := s.await(ctx, startWait, plan.Ready); err != nil {
		return s.explainNotReady(err)
	}
	if plan.admitted {
		return nil
	}
	_, err := localrelay.Output(ctx, s.env, s.self, "admin", "admit", s.id, "--data-dir", plan.DataDir)
	return err
}

// explainNotReady explains an error of [localrelay.Record.Ready].
func (s *setup) explainNotReady(err error) error {
	logCommand := terminal.OnOwnLine(localrelay.LogCommand(s.env))
	if dial.IsUnavailable(err) {
		return fmt.Errorf("the relay runs, but is not ready, as on a full disk. To see its log:%s", logCommand)
	}
	return fmt.Errorf("the relay has not started: %w. To see its log:%s", err, logCommand)
}

// writeFile writes a file atomically, so that a second run never finds half of one.
func writeFile(name, content string) error {
	if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
		return err
	}
	if err := atomicfile.Write(name, []byte(content), 0o600); err != nil {
		return fmt.Errorf("failed to write %s: %w", name, err)
	}
	return nil
}
