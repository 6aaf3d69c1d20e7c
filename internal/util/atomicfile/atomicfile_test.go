package atomicfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"sync"
	"testing"
)

func TestWriteReplacesAndLeavesNothingElse(t *testing.T) {
	dir := t.TempDir()
	name := filepath.Join(dir, "file")
	for _, content := range []string{"the first version", "second"} {
		if err := Write(name, []byte(content), 0o640); err != nil {
			t.Fatal(err)
		}
		if got, err := os.ReadFile(name); err != nil || string(got) != content {
			t.Errorf("after Write the file has %q (%v), want %q", got, err, content)
		}
	}
	if info, _ := os.Stat(name); runtime.GOOS != "windows" && info.Mode().Perm() != 0o640 {
		t.Errorf("the mode is %v, want 0640", info.Mode())
	}
	occupied := filepath.Join(dir, "directory")
	if err := os.Mkdir(occupied, 0o700); err != nil {
		t.Fatal(err)
	}
	if Write(occupied, nil, 0o600) == nil {
		t.Error("a directory was replaced")
	}
	if entries, _ := os.ReadDir(dir); len(entries) != 2 {
		t.Errorf("the directory has %v, want two entries and no temporary file", entries)
	}
}

func TestOfConcurrentCreatorsOneWins(t *testing.T) {
	dir := t.TempDir()
	name := filepath.Join(dir, "token")
	winners := make(chan string, 8)
	var creators sync.WaitGroup
	for i := range cap(winners) {
		creators.Go(func() {
			content := strconv.Itoa(i)
			if err := Create(name, []byte(content), 0o600); err == nil {
				winners <- content
			} else if !errors.Is(err, fs.ErrExist) {
				t.Error(err)
			}
		})
	}
	creators.Wait()
	got, _ := os.ReadFile(name)
	if len(winners) != 1 || <-winners != string(got) {
		t.Errorf("the file has %q, which is not the content of the only winner", got)
	}
	if entries, _ := os.ReadDir(dir); len(entries) != 1 {
		t.Errorf("the directory has %v, want one file", entries)
	}
}

func TestSweepsDoNotDisturbWriters(t *testing.T) {
	dir := t.TempDir()
	var writers sync.WaitGroup
	for i := range 4 {
		writers.Go(func() {
			for range 10 {
				if err := Write(filepath.Join(dir, strconv.Itoa(i)), []byte("content"), 0o600); err != nil {
					t.Error(err)
				}
			}
		})
		writers.Go(func() {
			for range 200 {
				Sweep(dir)
			}
		})
	}
	writers.Wait()
	if entries, _ := os.ReadDir(dir); len(entries) != 4 {
		t.Errorf("the directory has %v, want four files", entries)
	}
}
