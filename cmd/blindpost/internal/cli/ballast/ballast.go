// Package ballast spares a short command the garbage collection that the initialisers of the AWS SDK
// would cause, which is over a quarter of its CPU time. The first collection comes while the heap holds only a
// block that nobody touches, and the next one is not due before the heap has twice that size.
//
// The package may import only runtime, so that it is initialised first. debug.SetGCPercent would come too late.
package ballast

import "runtime"

var block = make([]byte, 16<<20)

// Drop lets the next collection free the block.
func Drop() {
	runtime.KeepAlive(block)
	block = nil
}
