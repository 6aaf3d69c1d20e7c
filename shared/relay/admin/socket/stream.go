package socket

import (
	"context"
	"fmt"
	"io"
	"os"

	"blindpost/shared/relay/admin"
)

// BackupTo writes a copy of the database to w, and returns its size and SHA-256. It writes nothing until the checksum
// matches and verify has accepted the copy. verify gets a file of its own, which it may close.
//
// The copy waits in the data folder, because the container can write nowhere else. If ctx ends, a write to w may still
// be under way when BackupTo returns.
func (c *Client) BackupTo(ctx context.Context, w io.Writer, verify func(*os.File) error) (n int64, sum string, _ error) {
	res, err := c.post(ctx, "backup", admin.Request{})
	if err != nil {
		return 0, "", err
	}
	defer res.Body.Close()
	f, err := os.CreateTemp(c.folder, temporaryCopy)
	if err != nil {
		return 0, "", fmt.Errorf("failed to create a temporary copy in the data folder: %w", err)
	}
	defer func() { _ = f.Close(); _ = os.Remove(f.Name()) }()
	toVerify, err := os.Open(f.Name())
	if err != nil {
		return 0, "", fmt.Errorf("failed to open the temporary copy: %w", err)
	}
	defer toVerify.Close()
	_ = os.Remove(f.Name()) // unlink now, so that no signal leaves it behind; where that fails, the deferred call removes it

	n, sum, err = copyAndHash(f, res.Body)
	if err != nil {
		return 0, "", fmt.Errorf("failed to make a temporary copy in %s: %w", c.folder, err)
	}
	if sum != res.Header.Get(headerHash) {
		return 0, "", errChecksum
	}
	if err := verify(toVerify); err != nil {
		return 0, "", err
	}
	if err := copyUntilDone(ctx, w, io.NewSectionReader(f, 0, n)); err != nil {
		return 0, "", fmt.Errorf("failed to write the backup: %w", err)
	}
	return n, sum, nil
}

// copyUntilDone is [io.Copy], but returns when ctx ends, even if a write is blocked by a full pipe.
func copyUntilDone(ctx context.Context, to io.Writer, from io.Reader) error {
	copied := make(chan error, 1)
	go func() {
		_, err := io.Copy(to, from)
		copied <- err
	}()
	select {
	case err := <-copied:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
