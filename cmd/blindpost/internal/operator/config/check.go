package config

import (
	"context"
	"log/slog"
	"os"
	"slices"
	"strings"

	"blindpost/internal/util/textfile"
	"blindpost/shared/dialect/aelos"
	"blindpost/shared/dialect/agentknock"
	"blindpost/shared/dialect/skald"
	"blindpost/shared/push/webpush"
	"blindpost/shared/settings"
)

// faults collects the errors in the binary's settings.
type faults struct{ settings.Faults }

// checkSettings finds settings that contradict each other. Package settings validates each single value.
func checkSettings(v settings.Values) error {
	c := &faults{settings.Faults{Values: v}}
	c.Add(skald.CheckSettings(v), agentknock.CheckSettings(v), aelos.CheckSettings(v))
	c.checkGeneral()
	c.checkFrames()
	c.checkPush()
	for _, u := range unusedSettings(v) {
		c.When(slices.Contains(needTheirSwitch, u.setting), u.setting, "it has no effect without %s", u.needs)
	}
	if settings.Lambda.Of(v) != "" {
		c.checkLambda()
	}
	return c.Err()
}

// unused is a setting that differs from its default while the setting that turns its group on is not set.
type unused struct{ setting, needs *settings.Setting }

// needTheirSwitch lists the settings that prevent startup if their switch, the setting that turns their group on, is
// not set. The other settings of those groups only cause a warning, because they do no harm while it is off.
var needTheirSwitch = []*settings.Setting{
	settings.AelosPath.It(), settings.LambdaIngress.It(), settings.CallbackURL.It(),
	settings.LambdaConnect.It(), settings.LambdaMessage.It(), settings.LambdaDisconnect.It(),
}

func unusedSettings(v settings.Values) (all []unused) {
	changed := v.WithoutDefaults()
	for _, needs := range []*settings.Setting{settings.AelosSecretFile.It(), settings.Lambda.It()} {
		for _, s := range settings.All(settings.Binary) {
			if s.Group == needs.Group && !v.IsSet(needs) && changed.IsSet(s) {
				all = append(all, unused{s, needs})
			}
		}
	}
	return all
}

// Warn logs the settings that work, but probably not as they were meant.
func Warn(v settings.Values, log *slog.Logger) {
	if name := settings.Config.Of(v); name != "" {
		if info, err := os.Stat(name); err == nil && info.Mode().IsRegular() && info.Size() <= int64(len("\ufeff\r\n")) {
			log.Warn("the settings file is empty", "file", name)
		}
	}
	for _, s := range settings.All(settings.Binary) {
		if path := (settings.Key[string]{Setting: s}); (s.Unit == "FILE" || s.Unit == "FOLDER") && textfile.IsLiteral(path.Of(v)) {
			log.Warn("a path is not expanded, because a file or folder of exactly this name is in use; move that to where it was meant to be",
				"setting", s.Name, "path", path.Of(v))
		}
		if variable, line, ok := v.Overridden(s); ok {
			log.Warn("a variable overrides the settings file", "used", variable, "ignored", line)
		}
	}
	for _, u := range unusedSettings(v) {
		log.Warn("setting has no effect", "setting", u.setting.Name, "needs", u.needs.Name)
	}
	if settings.WebPush.Of(v) && webpush.IsLocalSubject(settings.WebPushSubject.Of(v)) {
		log.Warn("Apple refuses a contact under .local, so iPhones get no push; name a public address", "setting", settings.WebPushSubject.Name)
	}
	warnOfEntries(context.Background(), v, log)
}

// warnOfEntries logs the entries of lists that seem to hold a part of YAML: the dash of
// "-family:members=3", or a comment below "admitted: |"; or an invisible character. They are not
// refused, because labels and organisations may have such names.
func warnOfEntries(ctx context.Context, v settings.Values, log *slog.Logger) {
	for _, list := range []settings.Key[[]string]{settings.Quota, settings.Admitted} {
		entries := list.Of(v)
		if i := slices.IndexFunc(entries, func(e string) bool { return strings.IndexAny(e, "-#") == 0 || strings.Contains(e, " # ") }); i >= 0 {
			log.WarnContext(ctx, "a dash or # is treated as part of a name; in a YAML list, a space follows the dash, and comments do not work below | or >",
				"setting", list.Name, "entry", entries[i])
		}
		if i := slices.IndexFunc(entries, func(e string) bool { return textfile.Invisible(e) != "" }); i >= 0 {
			log.WarnContext(ctx, "an invisible character is treated as part of a name; type the name instead of pasting it",
				"setting", list.Name, "entry", entries[i], "where", textfile.Invisible(entries[i]))
		}
	}
}

func (c *faults) checkGeneral() {
	listen, metrics := settings.Listen.Of(c.Values), settings.MetricsListen.Of(c.Values)
	c.When(metrics == listen && !strings.HasSuffix(listen, ":0"), settings.MetricsListen, "it is the same address as %s", settings.Listen)
	c.When(settings.Pprof.Of(c.Values) && metrics == "", settings.Pprof, "profiles are served on %s, which is off", settings.MetricsListen)

	most := settings.DatabaseMax.Of(c.Values)
	c.When(most > 0 && most < LeastDatabase, settings.DatabaseMax, "it must be at least 16MiB")

	cert, key, acme := settings.TLSCert.Of(c.Values) != "", settings.TLSKey.Of(c.Values) != "", len(settings.ACMEDomains.Of(c.Values)) > 0
	c.When(cert && !key, settings.TLSCert, "it needs %s", settings.TLSKey)
	c.When(key && !cert, settings.TLSKey, "it needs %s", settings.TLSCert)
	c.When(acme && (cert || key), settings.ACMEDomains, "it cannot be combined with %s and %s", settings.TLSCert, settings.TLSKey)
	for _, n := range []settings.Named{settings.ACMEEmail, settings.ACMEDirectory, settings.ACMERoots, settings.ACMEKeyID, settings.ACMEHTTPListen} {
		c.When(!acme && c.WithoutDefaults().IsSet(n), n, "it needs %s", settings.ACMEDomains)
	}
	c.When((settings.ACMEKeyID.Of(c.Values) == "") != (settings.ACMEKeyFile.Of(c.Values) == ""), settings.ACMEKeyID, "it must be set together with %s", settings.ACMEKeyFile)
}

func (c *faults) checkFrames() {
	buffer, live := settings.SendBuffer.Of(c.Values), settings.MaxLiveFrame.Of(c.Values)
	c.When(buffer < live, settings.SendBuffer, "it must be at least %s, or the largest frames could not be sent", settings.MaxLiveFrame)
	c.When(settings.AelosSecretFile.Of(c.Values) != "" && buffer < 2*settings.AelosMaxFrame.Of(c.Values),
		settings.SendBuffer, "it must be at least twice %s", settings.AelosMaxFrame)
	unsent := settings.UnsentBytes.Of(c.Values)
	c.When(unsent > 0 && unsent < 2*buffer, settings.UnsentBytes, "it must be at least twice %s", settings.SendBuffer)
	c.When(settings.PingInterval.Of(c.Values) >= settings.IdleTimeout.Of(c.Values),
		settings.PingInterval, "it must be shorter than %s, or idle connections would be closed", settings.IdleTimeout)
}

// LeastDatabase is the minimum for the size limit of the database file, in bytes.
const LeastDatabase = 16 << 20
