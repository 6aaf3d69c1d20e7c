package serve

import (
	"log/slog"

	"blindpost/shared/gateway/server"
	"blindpost/shared/settings"
)

// keptDescriptors is how many file descriptors are reserved for the database, the log, metrics, callbacks, and
// connections over the limit, which are accepted only to be refused.
const keptDescriptors = 96

// fitDescriptors lowers the connection limit to fit files, the process's limit on open files (0 if unknown). It also
// lowers any per-address limit to a quarter of all connections.
func fitDescriptors(t *server.Transport, files uint64, log *slog.Logger) {
	if files > 0 && files < 1<<30 {
		room := int(files) - keptDescriptors
		if room < int(files)/4 {
			room = max(1, int(files)/4)
		}
		if t.MaxConns > room {
			log.Warn("the limit on open files allows fewer connections than "+settings.MaxConnections.Name+": raise ulimit -n (systemd: LimitNOFILE)",
				"open_files", files, "connections", room)
		}
		if t.MaxConns == 0 || t.MaxConns > room {
			t.MaxConns = room
		}
	}
	if t.MaxConns > 0 && t.MaxConnsPerIP > 0 {
		t.MaxConnsPerIP = min(t.MaxConnsPerIP, max(t.MaxConns/4, 1))
	}
}
