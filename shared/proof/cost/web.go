package cost

import "fmt"

// What the web app and Web Push use. No run counts this: the numbers are estimates on the high side.
const (
	// appStarts is how often a household opens the app in a day, appRequests how many files each start asks for.
	appStarts, appRequests = 20, 40
	// appMilliseconds includes a share of cold starts; appBytes is as if no file were cached.
	appMilliseconds, appBytes = 50, 4 << 10
	// Both include a TLS handshake for each push.
	webPushMilliseconds, webPushBytes = 500, 6 << 10
)

// Estimated says in words what a bill has beyond the counts of a run.
func Estimated() []string {
	return []string{
		fmt.Sprintf("the web app starts %d times a day, with %d requests of %d ms and %d KB each", appStarts, appRequests, appMilliseconds, appBytes>>10),
		fmt.Sprintf("each push is paid both as one of SNS and as a Web Push of %d ms and %d KB", webPushMilliseconds, webPushBytes>>10),
	}
}

// web is what the web app and Web Push add. Push services charge nothing.
func (w *writer) web() []Line {
	requests := daysAMonth * w.households * appStarts * appRequests
	pushes := w.month(func(u Use) float64 { return u.Push.Publishes })
	return []Line{
		w.line("Web app, API Gateway", "http_request", requests),
		w.line("Web app, Lambda calls", "lambda_request", requests),
		w.line("Web app, Lambda time", "lambda_gb_second", requests*appMilliseconds/1000*memoryMB["connect"]/1024),
		w.line("Web app, data", "transfer_out", requests*appBytes/gigabyte),
		w.line("Web Push, Lambda time", "lambda_gb_second", pushes*webPushMilliseconds/1000*memoryMB["message"]/1024),
		w.line("Web Push, data", "transfer_out", pushes*webPushBytes/gigabyte),
	}
}
