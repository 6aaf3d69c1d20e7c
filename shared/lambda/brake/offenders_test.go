package brake_test

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"blindpost/shared/relay/core"
	"blindpost/shared/relay/limit"
	"blindpost/shared/table"
)

func TestBothMailsNameTheOffendersOfTheDay(t *testing.T) {
	a := newAccount(t)
	list, err := json.Marshal([]limit.Offender{
		{Group: "skald/3fa9c2d1e0", Member: "77", At: midnight, Until: midnight.Add(time.Hour), Offences: 3},
		{Group: "skald/0badcafe00", Member: "78", At: midnight.Add(-time.Minute), Until: midnight, Offences: 1},
	})
	if err != nil {
		t.Fatal(err)
	}
	key := table.Key{Partition: core.HeartbeatKey.Partition, Sort: "offenders"}
	if _, err := a.table.Write(t.Context(), table.Op{Action: table.Put, Key: key, Set: table.Attrs{"j": table.String(string(list))}}); err != nil {
		t.Fatal(err)
	}
	a.spend(0.9)
	a.spend(0.2)
	if len(a.warnings) != 1 || len(a.mails) != 1 {
		t.Fatalf("got the warnings %q and the mails %q, want one of each", a.warnings, a.mails)
	}
	for _, mail := range []string{a.warnings[0], a.mails[0]} {
		if !strings.Contains(mail, "skald/3fa9c2d1 was shut out until 2030-01-02 01:00 UTC") || strings.Contains(mail, "0badcafe") {
			t.Errorf("the mail is %q, want it to name only today's offender", mail)
		}
	}
}
