// Package sometimes marks the branches that only a race or a fault reaches. Package
// internal/test/reach counts them, and so shows which ones no simulation has reached.
package sometimes

// Count is called, if set, with the name of each call of True whose condition holds. It is nil in
// the product. Only an init function may set it.
var Count func(name string)

// True returns cond. The call is a "sometimes" assertion, or statement: cond should be true in at
// least one simulated schedule. name must be a string literal that no other call uses.
func True(cond bool, name string) bool {
	if cond && Count != nil {
		Count(name)
	}
	return cond
}
