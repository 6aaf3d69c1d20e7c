package bench

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"regexp"

	"go.etcd.io/bbolt"
)

// This file builds large databases for benchmarks. A million real pairings would take an hour, so it
// copies the items of a few real namespaces (an agent and its phone). A copy differs only in hex
// digits 9 to 16 of the namespace id. It therefore sorts beside its original, so the file is written
// nearly in key order and the real namespaces are spread across it.

// namespaceInKey matches the first 16 hex digits of a namespace id in the key of a group or a mailbox.
var namespaceInKey = regexp.MustCompile(`(?:skald/|~)([0-9a-f]{16})`)

const (
	// cloneFill is how full the pages of a B+ tree are after insertions in random order.
	cloneFill = 0.7
	// cloneBatch is about how many keys one transaction writes.
	cloneBatch = 5000
)

// cloneName is the name of a copy of a namespace, both in hexadecimal. Copy 0 is the original.
func cloneName(name []byte, n int) []byte {
	if n == 0 {
		return name
	}
	return fmt.Appendf(nil, "%s%08x%s", name[:8], n, name[16:])
}

// keyRun is a run of adjacent keys of one namespace, or a single key that belongs to none.
type keyRun struct {
	name         []byte
	keys, values [][]byte
}

func keyRuns(b *bbolt.Bucket) (all []keyRun) {
	var last []byte
	c := b.Cursor()
	for k, v := c.First(); k != nil; k, v = c.Next() {
		var name, start []byte
		if at := namespaceInKey.FindSubmatchIndex(k); at != nil {
			name = k[at[2]:at[3]]
			start = k[:at[3]]
		}
		if name == nil || !bytes.Equal(start, last) {
			all = append(all, keyRun{name: name})
			last = start
		}
		s := &all[len(all)-1]
		s.keys = append(s.keys, k)
		s.values = append(s.values, v)
	}
	return all
}

// cloneDatabase writes a database with the given number of copies of each namespace in from.
func cloneDatabase(ctx context.Context, from, to string, times int) error {
	src, err := bbolt.Open(from, 0o600, &bbolt.Options{ReadOnly: true, Timeout: callTime})
	if err != nil {
		return fmt.Errorf("failed to read the database of the relay: %w", err)
	}
	defer src.Close()
	dst, err := bbolt.Open(to, 0o600, &bbolt.Options{NoSync: true, NoGrowSync: true, NoFreelistSync: true})
	if err != nil {
		return fmt.Errorf("failed to make a large database: %w", err)
	}
	err = src.View(func(tx *bbolt.Tx) error {
		return tx.ForEach(func(name []byte, b *bbolt.Bucket) error {
			for left := keyRuns(b); ; {
				err := dst.Update(func(tx *bbolt.Tx) (err error) {
					left, err = cloneSome(tx, name, left, times)
					return errors.Join(err, ctx.Err())
				})
				if err != nil || len(left) == 0 {
					return err
				}
			}
		})
	})
	return errors.Join(err, dst.Sync(), dst.Close())
}

// cloneSome writes the copies of about cloneBatch keys, and returns the remaining runs.
func cloneSome(tx *bbolt.Tx, bucket []byte, left []keyRun, times int) ([]keyRun, error) {
	b, err := tx.CreateBucketIfNotExists(bucket)
	if err != nil {
		return nil, err
	}
	b.FillPercent = cloneFill
	for written := 0; written < cloneBatch && len(left) > 0; left = left[1:] {
		s := left[0]
		for n := 0; n < times && (n == 0 || s.name != nil); n++ {
			name := cloneName(s.name, n)
			for i, k := range s.keys {
				if err := b.Put(bytes.ReplaceAll(k, s.name, name), bytes.ReplaceAll(s.values[i], s.name, name)); err != nil {
					return nil, err
				}
			}
			written += len(s.keys)
		}
	}
	return left, nil
}
