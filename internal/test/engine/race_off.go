//go:build !race

package engine

// slowdown divides the number of schedules that a test runs. It is larger under the race detector.
const slowdown = 1
