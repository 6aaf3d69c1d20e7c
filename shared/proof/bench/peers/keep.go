//go:build unix

package main

import (
	"encoding/binary"

	"go.etcd.io/bbolt"
)

// frameStore makes frames durable with the least that bbolt allows: one item for an exchange, which
// each of its frames overwrites. It has no index, reads nothing, and shares commits.
type frameStore chan storeRequest

type storeRequest struct {
	key, value []byte
	done       chan error
}

func newFrameStore(path string) (frameStore, error) {
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{NoFreelistSync: true, FreelistType: bbolt.FreelistMapType, NoStatistics: true})
	if err != nil {
		return nil, err
	}
	k := make(frameStore, 2*sizes.Askers)
	go func() {
		for first := range k {
			batch := []storeRequest{first}
			for range len(k) {
				batch = append(batch, <-k)
			}
			err := db.Update(func(tx *bbolt.Tx) error {
				b, err := tx.CreateBucketIfNotExists([]byte("items"))
				for i := 0; err == nil && i < len(batch); i++ {
					err = b.Put(batch[i].key, batch[i].value)
				}
				return err
			})
			for _, w := range batch {
				w.done <- err
			}
		}
	}()
	return k, nil
}

// store returns when a frame of a client is on the disk. Each side has three frames in an exchange.
func (k frameStore) store(client uint16, number uint32, frame []byte) error {
	w := storeRequest{binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint16(nil, client/2), number/3), frame, make(chan error, 1)}
	k <- w
	return <-w.done
}
