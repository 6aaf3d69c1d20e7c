//go:build unix

package statefile

import (
	"os"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
)

func secretPlace(t *testing.T, mode os.FileMode) Place {
	p := Place{state: filepath.Join(t.TempDir(), "s"), secret: new(secret)}
	check(t, p.Prepare())
	check(t, os.Chmod(p.RunDir(), mode))
	return p
}

func TestARepairedRunDirKeepsNothingOfTheGroup(t *testing.T) {
	p := secretPlace(t, 0o770)
	precious := filepath.Join(t.TempDir(), "precious")
	check(t, os.WriteFile(precious, nil, 0o600))
	check(t, os.Symlink(precious, p.LogFile()))
	check(t, os.WriteFile(p.Socket(), nil, 0o666))
	var callers sync.WaitGroup
	for range 5 {
		callers.Go(func() {
			err := p.Prepare()
			if left, _ := os.ReadDir(p.RunDir()); err != nil || len(left) > 0 {
				t.Errorf("the repaired folder has %v (%v), want it empty", left, err)
			}
		})
	}
	callers.Wait()
	_, err := os.Stat(precious)
	check(t, err)
}

func TestWhichRunDirsAreNotRepaired(t *testing.T) {
	wantError(t, secretPlace(t, 0o777).Prepare(), "mode 0700")

	ofState := secretPlace(t, 0o770)
	ofState.secret = nil
	wantError(t, ofState.Prepare(), "mode 0700")

	synctest.Test(t, func(t *testing.T) {
		held := secretPlace(t, 0o770)
		lock, err := os.Create(filepath.Join(held.RunDir(), "state.lock"))
		check(t, err)
		_, err = TryLock(lock)
		check(t, err)
		wantError(t, held.Prepare(), "a process still uses it")
		check(t, lock.Close())
		check(t, held.Prepare())
	})
}
