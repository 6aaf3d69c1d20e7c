package settings

import "errors"

// Faults collects validation errors of settings. Set Values when you create one.
type Faults struct {
	Values
	errs []error
}

// When records an error for the setting n if wrong is true; see [Values.Wrong].
func (f *Faults) When(wrong bool, n Named, format string, args ...any) {
	if wrong {
		f.errs = append(f.errs, f.Wrong(n, format, args...))
	}
}

// Add records errors from another check.
func (f *Faults) Add(errs ...error) { f.errs = append(f.errs, errs...) }

// Err returns all recorded errors joined, or nil if there are none.
func (f *Faults) Err() error { return errors.Join(f.errs...) }
