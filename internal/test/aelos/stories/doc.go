// Package stories tests Aelos on the whole relay. It runs the conformance suite in process and
// against the binary, and tests the settings.
//
// This package is test infrastructure of Blindpost, and is not meant for users.
package stories
