package wiring_test

import (
	"strings"
	"testing"

	"blindpost/shared/lambda/wiring"
	"blindpost/shared/table"
)

// The front or Lambda repeats a $connect whose response was lost. The challenge must stay the same
// and be sent once, and the address must be counted once.
func TestSampleConnectAgain(t *testing.T) {
	fx := newFixture(t, wiring.Connect)
	key := table.Key{Partition: "c/" + sampleConn, Sort: "c"}
	var first table.Item
	for n := range 3 {
		if out, err := fx.sample(wiring.Connect, "connect.json"); err != nil || !strings.Contains(out, `"statusCode":200`) {
			t.Fatalf("$connect = %s, %v, want status 200", out, err)
		}
		it, err := fx.table.Get(t.Context(), key)
		if err != nil {
			t.Fatal(err)
		}
		if n == 0 {
			first = it
		}
		if string(it.Attrs["p"].Raw()) != string(first.Attrs["p"].Raw()) || len(first.Attrs["p"].Raw()) == 0 {
			t.Error("the stored challenge is empty or has changed, want that of the first $connect")
		}
	}
	if said := fx.sqs.Bodies(fx.ingress); len(said) != 1 {
		t.Errorf("the challenge was queued %d times, want once: %q", len(said), said)
	}
	it, err := fx.table.Get(t.Context(), table.Key{Partition: "ip/203.0.113.77", Sort: "n"})
	if err != nil || it.Attrs["n"].Num() != 1 {
		t.Errorf("the address was counted as %v, %v, want a count of 1", it.Attrs, err)
	}
}

// A repeated $connect of an older connection must not replace the device's newer connection.
func TestSampleDeviceReplacedBeforeItIsAskedAgain(t *testing.T) {
	fx := newFixture(t, wiring.Connect, "BLINDPOST_ORIGIN_SECRET_ARN="+secretARN)
	fx.http("http-claim.json", 200, "")
	const old, newer = "eXv4AdHUFiACJbg=", "bNewer0000000000="
	connect := func(id string, status string) {
		t.Helper()
		if out, err := fx.sample(wiring.Connect, "connect-device.json", old, id); err != nil || !strings.Contains(out, `"statusCode":`+status) {
			t.Errorf("%s: %s, %v, want %s", id, out, err, status)
		}
	}
	connect(old, "200")
	connect(newer, "200")
	connect(old, "409")
}
