package serve

import (
	"log/slog"
	"os"
	"path/filepath"

	"blindpost/cmd/blindpost/internal/operator/config"
	"blindpost/shared/settings"
	"blindpost/shared/standalone"
)

// maxDatabase returns the size limit of the database file: the setting, or else half of the available
// disk space. If that is unknown it returns 0, for no limit.
//
// A limit from the disk comes with a function that computes it again. Otherwise a relay that has started on a nearly
// full disk would go on refusing messages after space was freed.
func maxDatabase(v settings.Values, freeIn func(dir string) (int64, bool), log *slog.Logger) (limit int64, raise func() int64) {
	if most := settings.DatabaseMax.Of(v); most > 0 {
		return most, nil
	}
	dir := settings.DataDir.Of(v)
	available := func() (int64, bool) {
		free, ok := freeIn(dir)
		if info, err := os.Stat(filepath.Join(dir, standalone.DatabaseFile)); err == nil {
			free += info.Size()
		}
		return free, ok
	}
	free, ok := available()
	if !ok {
		return 0, nil
	}
	if free/2 < config.LeastDatabase {
		log.Warn("disk space for the database is low: free some, or move data-dir to a larger disk", "free", free)
	}
	return max(free/2, config.LeastDatabase), func() int64 {
		free, _ := available() // if that is unknown, the result is too low to raise the limit
		return free / 2
	}
}
