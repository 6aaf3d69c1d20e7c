package serve

import (
	"log/slog"
	"testing"

	"blindpost/cmd/blindpost/internal/operator/config"
	"blindpost/shared/settings"
)

func TestOnlyTheDefaultSizeLimitFollowsTheDisk(t *testing.T) {
	v := settings.For(settings.Binary, settings.Line)
	set := func(name, value string) {
		if err := v.Set("", settings.Flag, name, value); err != nil {
			t.Fatal(err)
		}
	}
	set("data-dir", t.TempDir())
	free := int64(1 << 20)
	freeIn := func(string) (int64, bool) { return free, true }
	log := slog.New(slog.DiscardHandler)

	limit, raise := maxDatabase(v, freeIn, log)
	free = 300 << 20
	if raised := raise(); limit != config.LeastDatabase || raised != 150<<20 {
		t.Errorf("the limit is %d with 1 MiB free and %d with 300 MiB, want 16 MiB and 150 MiB", limit, raised)
	}
	set("database-max", "20MiB")
	if limit, raise := maxDatabase(v, freeIn, log); limit != 20<<20 || raise != nil {
		t.Errorf("with database-max=20MiB the limit is %d, and can be raised: %t; want it fixed at 20 MiB", limit, raise != nil)
	}
}
