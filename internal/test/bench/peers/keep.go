//go:build unix

package main

import (
	"encoding/binary"

	"go.etcd.io/bbolt"
)

// frameStore is the storage of the minimal reference server, which gives a lower bound for the cost of
// an Agentknock exchange. It keeps one bbolt item for each exchange, which every frame overwrites. It
// has no index, reads nothing, and batches concurrent writes into one commit.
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

// store returns when a frame is on disk. Clients 2n and 2n+1 form a pair, and each sends three frames
// in an exchange, so client/2 and number/3 identify the exchange.
func (k frameStore) store(client uint16, number uint32, frame []byte) error {
	w := storeRequest{binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint16(nil, client/2), number/3), frame, make(chan error, 1)}
	k <- w
	return <-w.done
}
