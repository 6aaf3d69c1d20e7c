package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/operator/config"
	"blindpost/cmd/blindpost/internal/operator/localrelay"
	"blindpost/shared/relay/admin/socket"
	"blindpost/shared/standalone"
)

// findRelay chooses the data folder, and makes the client for its socket.
func (call *adminCall) findRelay() error {
	folder, file, err := config.DataDir(call.Env, call.config, call.dataDir)
	if err != nil {
		return fmt.Errorf("%w\n--data-dir names the relay's folder without any other setting", err)
	}
	// A relay resolves a relative folder against its working directory, which is not known here.
	// Often that is the folder of its settings file. A restore has no database to confirm such a
	// guess.
	if file != "" && !filepath.IsAbs(folder) && call.name != "restore" && !hasDatabase(folder) {
		if beside := filepath.Join(filepath.Dir(file), folder); hasDatabase(beside) {
			call.note("Using the data folder %s, beside the settings file.", beside)
			folder = beside
		}
	}
	// A restore creates its folder, so a missing one does not mean that the relay is elsewhere.
	if call.name != "restore" && file == "" && !call.namesFolder() && isMissing(folder) {
		installed, err := call.installedFolder()
		if err != nil {
			return err
		}
		folder = cmp.Or(installed, folder)
	}
	call.folder = folder
	call.client = socket.NewClient(folder)
	return nil
}

// packageFolder is the data folder in the systemd unit of the packages.
const packageFolder = "/var/lib/blindpost"

func (call *adminCall) namesFolder() bool {
	return call.dataDir != "" || call.Variable(cli.DataDirVariable) != ""
}

// installedFolder returns the data folder of the relay that `blindpost setup` made for this user, or else that of
// the package, or "". It looks for the first only in a home that the environment names.
func (call *adminCall) installedFolder() (string, error) {
	hasHome := call.Variable("HOME") != "" || call.Variable("XDG_CONFIG_HOME") != ""
	if file := localrelay.SettingsFile(call.Env); hasHome && !isMissing(file) {
		folder, _, err := config.DataDir(call.Env, file, "")
		return folder, err
	}
	if isMissing(packageFolder) {
		return "", nil
	}
	return packageFolder, nil
}

func isMissing(path string) bool {
	_, err := os.Stat(path)
	return errors.Is(err, fs.ErrNotExist)
}

func hasDatabase(folder string) bool {
	_, err := os.Stat(filepath.Join(folder, standalone.DatabaseFile))
	return err == nil
}

// explain adds the likely cause to socket.ErrNotRunning, based on what the data folder contains.
func (call adminCall) explain(ctx context.Context, err error) error {
	if !errors.Is(err, socket.ErrNotRunning) {
		return err
	}
	if advice := localrelay.ExplainStopped(ctx, call.Env, call.folder); advice != "" {
		return errors.New(advice)
	}
	if call.folder == packageFolder {
		return fmt.Errorf("%w with the data folder %s: `sudo systemctl start blindpost` starts the package's relay, "+
			"and --data-dir names another folder", socket.ErrNotRunning, call.folder)
	}
	why := "that folder has no database"
	if _, err := os.Stat(call.folder); err != nil {
		why = "that folder does not exist"
	} else if hasDatabase(call.folder) {
		why = "that folder has a database: its relay is stopped or still starting, or its log says why it has no socket"
	}
	if abs, err := filepath.Abs(call.folder); err == nil && !filepath.IsAbs(call.folder) {
		why += fmt.Sprintf("\nthe path is relative, and means %s here; a relay resolves it against its own working directory, so give --data-dir as an absolute path", abs)
	}
	return fmt.Errorf("%w\n%s", err, why)
}
