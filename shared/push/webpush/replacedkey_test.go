package webpush

import (
	"bytes"
	"testing"
	"time"

	"blindpost/shared/table"
	"blindpost/shared/table/mem"
)

// The steps of docs/relay/aws-changes.md#rotate-secrets name this item, and wait for an hour.
func TestADeletedKeyIsReplacedInEveryProcessWithinAnHour(t *testing.T) {
	now := time.Date(2027, 1, 4, 12, 0, 0, 0, time.UTC)
	clock := func() time.Time { return now }
	shared := mem.New(clock)
	keyOf := func(process *Sender) []byte {
		t.Helper()
		key, err := process.PublicKey(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		return key
	}
	first := New(shared, Options{Now: clock})
	second := New(shared, Options{Now: clock})
	leaked := keyOf(first)
	keyOf(second)

	deletion := table.Op{Action: table.Delete, Key: table.Key{Partition: "vapid", Sort: "k"}}
	if _, err := shared.Write(t.Context(), deletion); err != nil {
		t.Fatal(err)
	}
	now = now.Add(time.Hour)

	if bytes.Equal(keyOf(first), leaked) {
		t.Error("PublicKey gave the deleted key after an hour, want a new one")
	}
	if !bytes.Equal(keyOf(first), keyOf(second)) {
		t.Error("PublicKey gave two processes different keys, want the same")
	}
}
