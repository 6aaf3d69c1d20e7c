// Package explore runs all schedules of five small worlds on the real relay. The search is
// engine.Search, and the worlds are in the file small.go of each simulation. ../engine/README.md says
// what is covered.
package explore
