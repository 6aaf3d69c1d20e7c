// Package wiring assembles the relay for Lambda from the settings in the environment and the AWS
// clients. Each of the four functions is a method of [App], in a file of the same name.
//
// At startup a function reads and validates its settings, and calls [App.Prepare]. It opens no
// connection until a request needs one.
package wiring
