package skald

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"syscall"
	"testing"
	"time"

	"pgregory.net/rapid"

	"blindpost/internal/util/textfile/textfiletest"
)

func someState(counter uint64) State {
	return State{
		Role: RoleAgent,
		Seed: Seed{1, 2, 3},
		Peers: []PeerState{{
			Key:          PublicKey{4},
			Exchange:     ExchangeKey{5},
			Platform:     PlatformIOS,
			Status:       StatusAuthorized,
			PairedAt:     time.UnixMilli(1750000000000),
			SendReserved: counter,
			ReceiveSeen:  7,
			DatedSeen:    1 << 60,
		}},
		Window: &Window{Expires: time.UnixMilli(1750000300000), Missed: true},
	}
}

func openStore(t *testing.T, path string) *FileStore {
	t.Helper()
	f, err := OpenFileStore(path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.Close() })
	return f
}

func TestFileStore(t *testing.T) {
	path := filepath.Join(t.TempDir(), "made", "state.json")
	f := openStore(t, path)
	if _, err := f.Load(); !errors.Is(err, ErrNoState) {
		t.Fatalf("Load before the first Save = %v, want ErrNoState", err)
	}
	want := someState(64)
	if err := f.Save(want); err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("file mode = %v, %v, want 0600", info.Mode(), err)
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	if err := f.Save(want); !errors.Is(err, fs.ErrClosed) {
		t.Errorf("Save after Close = %v, want ErrClosed", err)
	}
	if got, err := openStore(t, path).Load(); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("Load = %+v, %v, want the saved state", got, err)
	}
}

// A crash at any step leaves the old state or the new one.
func TestFileStoreSurvivesACrashAtEachStep(t *testing.T) {
	crash := errors.New("crash")
	for _, c := range []struct {
		step string
		want uint64
	}{
		{"create", 64},
		{"write", 64},
		{"sync", 64},
		{"rename", 64},
		{"sync directory", 128},
	} {
		path := filepath.Join(t.TempDir(), "state.json")
		f := openStore(t, path)
		if err := f.Save(someState(64)); err != nil {
			t.Fatal(err)
		}
		reached := false
		f.before = func(step string) error {
			if step == c.step {
				reached = true
				return crash
			}
			return nil
		}
		if err := f.Save(someState(128)); !errors.Is(err, crash) || !reached {
			t.Errorf("%s: step reached = %v, Save = %v, want true and the injected error", c.step, reached, err)
		}
		if _, err := os.Lstat(path + nextSuffix); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s: Lstat of the temporary file = %v, want no copy of the keys after a failed save", c.step, err)
		}
		f.Close()

		f = openStore(t, path)
		if got, err := f.Load(); err != nil || got.Peers[0].SendReserved != c.want {
			t.Errorf("%s: Load = %+v, %v, want the state expected for this step", c.step, got, err)
		}
		if err := f.Save(someState(192)); err != nil {
			t.Errorf("%s: next save: %v, want nil", c.step, err)
		}
		if got, err := f.Load(); err != nil || got.Peers[0].SendReserved != 192 {
			t.Errorf("%s: Load after the next Save = %+v, %v, want SendReserved 192", c.step, got, err)
		}
	}
}

func TestFileStoreNamesTheCureForAMountedFile(t *testing.T) {
	f := openStore(t, filepath.Join(t.TempDir(), "state.json"))
	f.before = func(step string) error {
		if step == "rename" {
			return &os.LinkError{Op: step, Err: syscall.EBUSY}
		}
		return nil
	}
	if err := f.Save(someState(64)); !errors.Is(err, syscall.EBUSY) || !strings.Contains(err.Error(), "mount its folder") {
		t.Errorf("Save onto a mount point = %v, want EBUSY and the advice to mount the folder", err)
	}
}

func TestFileStoreNamesTheCureForAReadOnlyFolder(t *testing.T) {
	f := openStore(t, filepath.Join(t.TempDir(), "state.json"))
	f.before = func(step string) error { return &fs.PathError{Op: step, Err: syscall.EROFS} }
	if err := f.Save(someState(64)); !errors.Is(err, syscall.EROFS) || !strings.Contains(err.Error(), "mount the folder") {
		t.Errorf("Save in a read-only folder = %v, want EROFS and the advice to mount the folder", err)
	}
}

// A temporary file left by a crash is ignored whatever its mode, and is not followed if it is a link.
func TestFileStoreIgnoresLeftovers(t *testing.T) {
	for name, leave := range map[string]func(temp, elsewhere string) error{
		"torn": func(temp, _ string) error { return os.WriteFile(temp, []byte(`{"v":1,"ro`), 0o644) },
		"link": func(temp, elsewhere string) error { return os.Symlink(elsewhere, temp) },
	} {
		dir := t.TempDir()
		path, elsewhere := filepath.Join(dir, "state.json"), filepath.Join(dir, "elsewhere")
		if err := os.WriteFile(elsewhere, []byte("precious"), 0o644); err != nil {
			t.Fatal(err)
		}
		f := openStore(t, path)
		if err := f.Save(someState(64)); err != nil {
			t.Fatal(err)
		}
		if err := leave(path+".new", elsewhere); err != nil {
			t.Fatal(err)
		}
		if got, err := f.Load(); err != nil || got.Peers[0].SendReserved != 64 {
			t.Errorf("%s: Load = %+v, %v, want SendReserved 64", name, got, err)
		}
		if err := f.Save(someState(128)); err != nil {
			t.Errorf("%s: Save failed: %v", name, err)
		}
		if info, err := os.Lstat(path); err != nil || info.Mode() != 0o600 {
			t.Errorf("%s: file mode = %v, %v, want 0600", name, info.Mode(), err)
		}
		if b, err := os.ReadFile(elsewhere); err != nil || string(b) != "precious" {
			t.Errorf("%s: other file holds %q: %v, want it unchanged", name, b, err)
		}
	}
}

// A state that cannot be read is an error, and stays as it is: a new identity
// in its place would throw the old one away.
func TestFileStoreRefusesUnusableState(t *testing.T) {
	good, err := encodeState(someState(64))
	if err != nil {
		t.Fatal(err)
	}
	doc := string(good)
	for _, c := range []struct {
		name, content string
		mode          fs.FileMode
	}{
		{"torn", doc[:len(doc)/2], 0o600},
		{"version 2", strings.Replace(doc, `"v": 1`, `"v": 2`, 1), 0o600},
		{"member of the future", strings.Replace(doc, `"v": 1`, `"v": 1, "more": 1`, 1), 0o600},
		{"no seed", strings.Replace(doc, `"seed"`, `"peers"`, 1), 0o600},
		{"short seed", strings.Replace(doc, `"010203`, `"0102`, 1), 0o600},
		{"no role", strings.Replace(doc, `"agent"`, `""`, 1), 0o600},
		{"unknown status", strings.Replace(doc, `"authorized"`, `"maybe"`, 1), 0o600},
		{"two documents", doc + doc, 0o600},
		{"huge", doc + strings.Repeat(" ", maxStateFile), 0o600},
	} {
		path := filepath.Join(t.TempDir(), "state.json")
		if err := os.WriteFile(path, []byte(c.content), c.mode); err != nil {
			t.Fatal(err)
		}
		f := openStore(t, path)
		if _, err := f.Load(); !errors.Is(err, ErrState) {
			t.Errorf("%s: Load = %v, want ErrState", c.name, err)
		}
		if _, err := NewAgent(AgentConfig{URL: "wss://relay.test", Store: f}); !errors.Is(err, ErrState) {
			t.Errorf("%s: NewAgent = %v, want ErrState", c.name, err)
		}
		if b, err := os.ReadFile(path); err != nil || string(b) != c.content {
			t.Errorf("%s: the file was changed or cannot be read: %v", c.name, err)
		}
	}
}

func TestFileStoreIsExclusive(t *testing.T) {
	path := filepath.Join(t.TempDir(), "state.json")
	first := openStore(t, path)
	if _, err := OpenFileStore(path); !errors.Is(err, ErrLocked) {
		t.Fatalf("second OpenFileStore = %v, want ErrLocked", err)
	}
	if err := first.Close(); err != nil {
		t.Fatal(err)
	}
	openStore(t, path)
}

func TestStateCodec(t *testing.T) {
	key := rapid.Custom(func(t *rapid.T) [32]byte {
		return [32]byte(rapid.SliceOfN(rapid.Byte(), 32, 32).Draw(t, "key"))
	})
	at := rapid.Custom(func(t *rapid.T) time.Time {
		return time.UnixMilli(rapid.Int64Range(0, 1<<45).Draw(t, "time"))
	})
	peer := rapid.Custom(func(t *rapid.T) PeerState {
		return PeerState{
			Key:          key.Draw(t, "key"),
			Exchange:     key.Draw(t, "exchange"),
			Platform:     rapid.SampledFrom([]Platform{0, 1, 2}).Draw(t, "platform"),
			Status:       rapid.SampledFrom([]Status{StatusPending, StatusAuthorized, StatusDenied, StatusRevoked}).Draw(t, "status"),
			PairedAt:     at.Draw(t, "paired"),
			SendReserved: rapid.Uint64().Draw(t, "reserved"),
			ReceiveSeen:  rapid.Uint64().Draw(t, "seen"),
			DatedSeen:    rapid.Uint64().Draw(t, "dated"),
		}
	})
	rapid.Check(t, func(t *rapid.T) {
		want := State{
			Role:  rapid.SampledFrom([]Role{RoleAgent, RoleClient}).Draw(t, "role"),
			Seed:  key.Draw(t, "seed"),
			Peers: rapid.SliceOfNDistinct(peer, 1, 5, func(p PeerState) PublicKey { return p.Key }).Draw(t, "peers"),
		}
		if rapid.Bool().Draw(t, "window") {
			want.Window = &Window{Expires: at.Draw(t, "expires"), Missed: rapid.Bool().Draw(t, "missed")}
			if rapid.Bool().Draw(t, "used") {
				want.Window.UsedBy = PublicKey{1}
			}
		}
		if rapid.Bool().Draw(t, "paired") {
			want.PairedAgent = &PairedAgent{RelayURL: "wss://relay.test", Key: want.Peers[0].Key, Authorized: rapid.Bool().Draw(t, "authorized")}
		}
		b, err := encodeState(want)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := decodeState(b); err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("got %+v, want %+v: %v", got, want, err)
		}
	})
}

// A copy that Load or Save hands over shares nothing with the store.
func TestMemoryStoreKeepsCopies(t *testing.T) {
	s := someState(64)
	m := NewMemoryStore(s)
	s.Peers[0].SendReserved = 1
	s.Window.Missed = false
	got, err := m.Load()
	if err != nil || !reflect.DeepEqual(got, someState(64)) {
		t.Errorf("Load = %+v, %v, want the state as it was saved", got, err)
	}
	got.Peers[0].SendReserved = 2
	if again, err := m.Load(); err != nil || again.Peers[0].SendReserved != 64 {
		t.Errorf("Load = %+v, %v, want SendReserved 64", again, err)
	}
	if _, err := new(MemoryStore).Load(); !errors.Is(err, ErrNoState) {
		t.Errorf("Load of an empty store = %v, want ErrNoState", err)
	}
}

// failingStore fails to save when told to.
type failingStore struct {
	MemoryStore
	err   error
	saved func(State) // may be nil
}

func (f *failingStore) Save(s State) error {
	if f.err != nil {
		return f.err
	}
	if f.saved != nil {
		f.saved(s.clone())
	}
	return f.MemoryStore.Save(s)
}

var errDisk = fmt.Errorf("disk is full")

func TestFileStoreReadsWhatAnEditorSaved(t *testing.T) {
	want := someState(64)
	doc, err := encodeState(want)
	if err != nil {
		t.Fatal(err)
	}
	for form, data := range textfiletest.Forms(string(doc)) {
		path := filepath.Join(t.TempDir(), "state.json")
		if err := os.WriteFile(path, data, 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := openStore(t, path).Load(); err != nil || got.Seed != want.Seed {
			t.Errorf("%s: Load did not return the saved seed: %v", form, err)
		}
	}
}

func TestFileStoreWarnsOfAnEmptiedFile(t *testing.T) {
	var log strings.Builder
	defer slog.SetDefault(slog.Default())
	slog.SetDefault(slog.New(slog.NewTextHandler(&log, nil)))
	path := filepath.Join(t.TempDir(), "state.json")
	for _, existed := range []bool{false, true} {
		f := openStore(t, path)
		if _, err := f.Load(); !errors.Is(err, ErrNoState) || strings.Contains(log.String(), "new identity") != existed {
			t.Errorf("file existed = %v: Load = %v, want ErrNoState, with a warning only if it existed; log: %s", existed, err, &log)
		}
		if err := errors.Join(f.Save(someState(64)), f.Close(), os.Truncate(path, 0)); err != nil {
			t.Fatal(err)
		}
	}
}
