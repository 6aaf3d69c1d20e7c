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
func maxDatabase(v settings.Values, log *slog.Logger) int64 {
	if most := settings.DatabaseMax.Of(v); most > 0 {
		return most
	}
	dir := settings.DataDir.Of(v)
	free, ok := freeOnDisk(dir)
	if !ok {
		return 0
	}
	if info, err := os.Stat(filepath.Join(dir, standalone.DatabaseFile)); err == nil {
		free += info.Size()
	}
	if free/2 < config.LeastDatabase {
		log.Warn("disk space for the database is low: free some, or move data-dir to a larger disk", "free", free)
	}
	return max(free/2, config.LeastDatabase)
}
