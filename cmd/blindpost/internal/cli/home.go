package cli

import (
	"os"
	"os/user"
	"path/filepath"
	"runtime"
	"strconv"
)

// StateFile returns the default path of a command's state file, or "" if the user's configuration folder is unknown. If
// HOME is unset or belongs to another user, as after `su` or `sudo -E`, it uses the home folder from the user database.
func (e Env) StateFile(command string) string {
	dir := e.Variable("XDG_CONFIG_HOME")
	if !filepath.IsAbs(dir) {
		dir, _ = os.UserConfigDir()
	}
	in := func(dir string) string { return filepath.Join(dir, "blindpost", command+".json") }
	if dir != "" && !inAnothersHome(in(dir), e.Variable("HOME")) {
		return in(dir)
	}
	account, err := user.LookupId(strconv.Itoa(os.Geteuid()))
	switch {
	case err != nil || !filepath.IsAbs(account.HomeDir) || runtime.GOOS == "windows":
		return ""
	case runtime.GOOS == "darwin":
		return in(filepath.Join(account.HomeDir, "Library", "Application Support"))
	}
	return in(filepath.Join(account.HomeDir, ".config"))
}

// StateFlags returns the flag that selects a state for the commands that reach a phone, and nil for the default one.
func (e Env) StateFlags(state string) []string {
	if state == "" || state == e.StateFile("ask") {
		return nil
	}
	return []string{"--state", state}
}

// inAnothersHome reports whether a file lies in the home of another account, and is not already this user's.
// What root created there would lock that user out.
func inAnothersHome(file, home string) bool {
	uid, known := owner(home)
	if !known || uid == os.Geteuid() {
		return false
	}
	if uid, exists := owner(file); exists && uid == os.Geteuid() {
		return false
	}
	account, err := user.LookupId(strconv.Itoa(uid))
	below, _ := filepath.Rel(home, file)
	return err == nil && filepath.Clean(account.HomeDir) == filepath.Clean(home) && filepath.IsLocal(below)
}

// UserName is the name of an account, or "#" and its number, which sudo takes too.
func UserName(uid int) string {
	if account, err := user.LookupId(strconv.Itoa(uid)); err == nil {
		return account.Username
	}
	return "#" + strconv.Itoa(uid)
}
