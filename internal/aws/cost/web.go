package cost

import "fmt"

// These constants estimate the usage of the web app and Web Push, which the simulation does not
// measure. They err on the high side.
const (
	// appStarts is how often a household opens the app in a day. Of those, appUncachedStarts find the browser's cache
	// empty or a new release.
	appStarts         = 20
	appUncachedStarts = 2
	// What one start fetches: more than internal/app/webapp/README.md lists, with 6 KB for a TLS handshake. The
	// cached start has room for the daily check of icon and manifest, and for some phones with Firefox.
	appUncachedRequests = 40
	appUncachedBytes    = 192 << 10
	appCachedRequests   = 4
	appCachedBytes      = 12 << 10
	// appMilliseconds is the Lambda time of one request, with a margin for cold starts.
	appMilliseconds = 60
	// Both include a TLS handshake for each push.
	webPushMilliseconds = 500
	webPushBytes        = 6 << 10
)

// Estimated describes the parts of a bill that are estimated and not measured.
func Estimated() []string {
	return []string{
		fmt.Sprintf("the web app starts %d times a day, with %d requests and %d KB in all, but %d of these times with an empty cache, %d requests and %d KB; a request takes %d ms",
			appStarts, appCachedRequests, appCachedBytes>>10, appUncachedStarts, appUncachedRequests, appUncachedBytes>>10, appMilliseconds),
		fmt.Sprintf("each push is paid both as one of SNS and as a Web Push of %d ms and %d KB", webPushMilliseconds, webPushBytes>>10),
		"the spending brake reads its metrics as often as with one household and the default throttle",
	}
}

// web is what the web app and Web Push add. Push services charge nothing.
func (w *billBuilder) web(starts float64) []Line {
	uncached := daysAMonth * w.households * appUncachedStarts
	cached := daysAMonth * w.households * (starts - appUncachedStarts)
	requests := uncached*appUncachedRequests + cached*appCachedRequests
	pushes := w.month(func(u Use) float64 { return u.Push.Publishes })
	return []Line{
		w.line("Web app, API Gateway", "http_request", requests),
		w.line("Web app, Lambda calls", "lambda_request", requests),
		w.line("Web app, Lambda time", "lambda_gb_second", requests*appMilliseconds/1000*memoryMB["connect"]/1024),
		w.line("Web app, data", "transfer_out", (uncached*appUncachedBytes+cached*appCachedBytes)/gigabyte),
		w.line("Web Push, Lambda time", "lambda_gb_second", pushes*webPushMilliseconds/1000*memoryMB["message"]/1024),
		w.line("Web Push, data", "transfer_out", pushes*webPushBytes/gigabyte),
	}
}
