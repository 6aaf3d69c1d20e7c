package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"blindpost/internal/util/shellquote"
	"blindpost/shared/gateway"
	"blindpost/shared/relay/core"
	"blindpost/shared/table"
	"blindpost/shared/table/bolt"
)

// `make run-lambda` keeps its table and the computer's state, so that a restart after an edit of a handler needs no new
// pairing. The queues stay in memory.

// dataFolder returns where a run keeps its data, or "" if it keeps none. Only `make run-lambda` gives the path of
// blindpost, which is in bin. Pairings and connections name the relay's address, so each address has a folder, and a run
// on a random port has none.
func dataFolder(blindpost string, e *endpoint) string {
	if !filepath.IsAbs(blindpost) || !e.isStable {
		return ""
	}
	name := strings.NewReplacer("://", "-", ":", "-").Replace(e.origin)
	return filepath.Join(filepath.Dir(blindpost), "lambda-data", name)
}

// fileTable is a table in a file.
type fileTable struct{ *bolt.Table }

func (t fileTable) Scan(ctx context.Context, visit func(table.Item) error) error {
	return t.Table.Scan(ctx, "", visit)
}

func openKeptStorage(ctx context.Context, folder string, now func() time.Time, stderr io.Writer) (storage, error) {
	if err := os.MkdirAll(folder, 0o700); err != nil {
		return storage{}, err
	}
	file, err := bolt.Open(filepath.Join(folder, "table.db"), bolt.Options{Now: now})
	if errors.Is(err, bolt.ErrInUse) {
		return storage{}, err
	}
	if err != nil {
		return storage{}, fmt.Errorf("%w\nTo start afresh, run: rm -r %s", err, shellquote.Word(folder))
	}
	s := storage{table: fileTable{file}, description: "A file replaces DynamoDB, and keeps pairings and stored messages.", folder: folder}
	s.close = func() {
		if err := file.Close(context.WithoutCancel(ctx)); err != nil {
			fmt.Fprintf(stderr, "Warning: failed to close the table: %v\n", err)
		}
	}
	const defaultBatch = 0
	_, sweepErr := file.Sweep(ctx, now(), defaultBatch) // as DynamoDB deletes expired items
	scanErr := file.Scan(ctx, core.ConnPartition, func(it table.Item) error {
		s.dead = append(s.dead, gateway.Conn(strings.TrimPrefix(it.Key.Partition, core.ConnPartition)))
		return nil
	})
	if err := errors.Join(sweepErr, scanErr); err != nil {
		s.close()
		return storage{}, err
	}
	return s, nil
}

// resume ends the connections of the last run, whose peers would otherwise count as online. It then runs the sweeper, whose
// heartbeat keeps the time between the runs from counting towards alarms and the expiry of pairings.
// A failure is only a warning, because an edited handler may be its cause, and the trace then helps to find that.
func (s *server) resume(stderr io.Writer) {
	var errs []error
	s.trace.silently(func() {
		for _, c := range s.storage.dead {
			errs = append(errs, s.stack.Disconnect(c))
		}
		errs = append(errs, s.stack.Sweep())
	})
	if err := errors.Join(errs...); err != nil {
		fmt.Fprintf(stderr, "Warning: the functions failed to resume from the last run: %v\n", err)
	}
}
