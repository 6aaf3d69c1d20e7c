package skald

import (
	"errors"
	"fmt"
	"io/fs"

	"blindpost/internal/util/textfile"
)

// NamespaceInFile returns the namespace of the agent whose state a [FileStore] keeps at path, also while
// another process has that store open. It returns [ErrNoState] if there is no identity yet.
func NamespaceInFile(path string) (NamespaceID, error) {
	b, err := textfile.Read(path, maxStateFile)
	if errors.Is(err, fs.ErrNotExist) || (err == nil && len(b) == 0) {
		return NamespaceID{}, ErrNoState
	}
	if err != nil {
		return NamespaceID{}, fmt.Errorf("failed to load state: %w", err)
	}
	s, err := decodeState(b)
	if err != nil {
		return NamespaceID{}, fmt.Errorf("%w (file %s)", err, path)
	}
	if s.Role != RoleAgent {
		return NamespaceID{}, fmt.Errorf("%w: %s belongs to a %v, not to an agent", ErrState, path, s.Role)
	}
	id, err := NewIdentity(s.Seed)
	if err != nil {
		return NamespaceID{}, err
	}
	return id.Namespace(), nil
}
