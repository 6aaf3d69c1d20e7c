package browser

import (
	"fmt"
	"strings"
)

// addMovedModules keeps the addresses at which releases up to v0.5.0 served the app's modules. Each old address
// gets a module that re-exports the moved one.
func addMovedModules(all map[string][]byte) {
	moved := map[string]string{
		"alarm-rows.js":            "screens/alarm-rows.js",
		"alarm.js":                 "record/alarms.js",
		"announced.js":             "record/announcements.js",
		"answers.js":               "record/answers.js",
		"attention.js":             "notifications/attention.js",
		"bodies.js":                "computer/bodies.js",
		"cache.js":                 "platform/cache.js",
		"card.js":                  "screens/request-card.js",
		"cards/markdown-parser.js": "text/markdown-parser.js",
		"clipboard.js":             "platform/clipboard.js",
		"computer.js":              "computer/computer.js",
		"demo.js":                  "computer/demo.js",
		"device.js":                "platform/device.js",
		"dom.js":                   "platform/dom.js",
		"drafts.js":                "screens/drafts.js",
		"fates.js":                 "record/outcomes.js",
		"history.js":               "screens/history.js",
		"home.js":                  "screens/inbox.js",
		"invitation.js":            "computer/pairing-link.js",
		"kept.js":                  "record/retention.js",
		"losses.js":                "record/lost-notifications.js",
		"mute.js":                  "record/mute.js",
		"navigation.js":            "screens/navigation.js",
		"notes.js":                 "record/notifications.js",
		"notice.js":                "notifications/content.js",
		"origins.js":               "screens/origins.js",
		"pairing-screens.js":       "screens/pairing.js",
		"passkeys.js":              "platform/passkeys.js",
		"patience.js":              "platform/timeouts.js",
		"push.js":                  "platform/push.js",
		"readiness.js":             "platform/browser-check.js",
		"record.js":                "record/record.js",
		"replay.js":                "record/replay.js",
		"request-screen.js":        "screens/request.js",
		"requests.js":              "record/requests.js",
		"retry.js":                 "computer/retry.js",
		"scanner.js":               "platform/qr-scanner.js",
		"screens.js":               "screens/screens.js",
		"settings.js":              "screens/settings.js",
		"sources.js":               "screens/source-rows.js",
		"startup.js":               "computer/startup.js",
		"store.js":                 "platform/store.js",
		"taps.js":                  "screens/tap-guard.js",
		"terms.js":                 "screens/requirements.js",
		"text.js":                  "text/characters.js",
		"times.js":                 "text/times.js",
		"titles.js":                "screens/titles.js",
		"tray.js":                  "notifications/tray.js",
		"turns.js":                 "computer/connection-limit.js",
		"upgrade.js":               "platform/upgrade.js",
	}
	for from, to := range moved {
		up := strings.Repeat("../", strings.Count(from, "/"))
		all["app/"+from] = fmt.Appendf(nil, "export * from %q;\n", "./"+up+to)
	}
}
