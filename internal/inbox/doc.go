// Package inbox is the logic of asking and notifying phones. It has no network and no keys.
package inbox
