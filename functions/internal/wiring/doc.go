// Package wiring puts the relay together for Lambda: the settings from the
// environment, the AWS clients, and the four functions, each of which is one
// method of [App] in a file of its name.
//
// At start a function reads its settings, refuses wrong ones, and calls [App.Prepare].
// It connects to nothing until a request needs it.
package wiring
