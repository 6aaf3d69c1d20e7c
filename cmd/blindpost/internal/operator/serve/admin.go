package serve

import (
	"context"
	"log/slog"
	"os"
	"time"

	"blindpost/cmd/blindpost/internal/cli"
	"blindpost/cmd/blindpost/internal/operator/config"
	"blindpost/shared/metrics"
	"blindpost/shared/push"
	"blindpost/shared/relay/admin"
	"blindpost/shared/relay/admin/socket"
	"blindpost/shared/settings"
	"blindpost/shared/standalone"
)

// NewAdmin returns the backend of `blindpost admin` and the status page.
func NewAdmin(v settings.Values, n *standalone.Node, m *metrics.Metrics, warnings *admin.Warnings) *admin.Admin {
	folder, started := settings.DataDir.Of(v), time.Now().UTC()
	// A provider is added or removed by a restart only.
	native := config.PushProviders(v, slog.New(slog.DiscardHandler)).ByPlatform
	woken := admin.Push{Web: settings.WebPush.Of(v), IOS: native[push.IOS] != nil, Android: native[push.Android] != nil}
	return n.Admin(func(o *admin.Overview) {
		o.Version = cli.BuildInfo().Version
		o.Started = &started
		o.Warnings = warnings.Last()
		o.Push = &woken
		o.Series = m.Series()
		o.CertificateEnds = m.CertificateEnd()
		o.CertificateEndsSoon = m.CertificateEndsSoon()
		if fds, err := os.ReadDir("/dev/fd"); err == nil {
			o.Files.Open = int64(len(fds))
			o.Files.Limit = int64(min(cli.OpenFiles(), 1<<62))
		}
		if free, ok := freeOnDisk(folder); ok && o.Database != nil {
			o.Database.DiskFree = free
		}
	})
}

// watchStorage adds the gauges of the disk and of the oldest message.
func watchStorage(ctx context.Context, v settings.Values, a *admin.Admin, m *metrics.Metrics) {
	m.Disk(func() (int64, bool) { return freeOnDisk(settings.DataDir.Of(v)) })
	go m.WatchOldest(ctx, a.LongestWait)
}

// StartAdmin serves the socket of `blindpost admin`. If that fails, the relay runs without it.
func StartAdmin(v settings.Values, a *admin.Admin, log *slog.Logger) (stop func()) {
	stop, err := socket.Serve(settings.DataDir.Of(v), a, log)
	if err != nil {
		log.Warn("`blindpost admin` cannot connect to this relay", "error", err)
		return func() {}
	}
	return stop
}
