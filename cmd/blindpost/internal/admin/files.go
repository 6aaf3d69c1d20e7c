package admin

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"blindpost/shared/relay/admin/socket"
	"blindpost/shared/standalone"
	"blindpost/shared/table/bolt"
)

// copied is the answer of backup and restore.
type copied struct {
	File  string `json:"file"`
	Bytes int64  `json:"bytes"`
	Items int    `json:"items"`
}

// tell says what was copied.
func (call adminCall) tellCopied(c copied) error {
	if call.json {
		return call.print(c)
	}
	fmt.Fprintf(call.Stdout, "%s: %s, %d items, read back and found whole\n", c.File, bytesText(c.Bytes), c.Items)
	return nil
}

func adminBackup(ctx context.Context, call adminCall) error {
	c := copied{File: call.file}
	var err error
	c.Bytes, err = call.client.Backup(ctx, call.file, func(path string) error {
		c.Items, err = bolt.Verify(path)
		return err
	})
	if err != nil {
		return err
	}
	return call.tellCopied(c)
}

// adminRestore works without a relay: one that runs has a database.
func adminRestore(_ context.Context, call adminCall) error {
	path := filepath.Join(call.folder, standalone.DatabaseFile)
	if _, err := os.Lstat(path); err == nil {
		return fmt.Errorf("there is a database in %s already, and nothing was written: stop the relay and move %s away first", call.folder, path)
	}
	from, err := os.Open(call.file)
	if err != nil {
		return fmt.Errorf("the backup cannot be opened: %w", err)
	}
	defer from.Close()
	if err := os.MkdirAll(call.folder, fs.FileMode(0o700)); err != nil {
		return fmt.Errorf("failed to make the data folder: %w", err)
	}
	c := copied{File: path}
	sum := socket.SumOf(call.file)
	if sum == "" {
		fmt.Fprintf(call.Stderr, "There is no checksum beside %s, so only its structure is checked.\n", call.file)
	}
	c.Bytes, err = socket.Place(path, from, sum, func(path string) error {
		c.Items, err = bolt.Verify(path)
		return err
	})
	if err != nil {
		return err
	}
	return call.tellCopied(c)
}
