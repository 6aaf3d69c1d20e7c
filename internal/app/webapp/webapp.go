// Package webapp holds the files of the web app, which is a Skald phone in plain JavaScript.
// Package browser serves them.
package webapp

import "embed"

// Files has the app below the folder "page".
//
//go:embed page
var Files embed.FS
