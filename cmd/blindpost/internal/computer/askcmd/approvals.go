package askcmd

import (
	"errors"
	"strconv"
)

// ApprovalFlags adds --approvals and --verify.
func (d *Delivery) ApprovalFlags() {
	d.command.Func("approvals", "`number` of different phones that must say yes; one no ends the request (default 1)", func(value string) error {
		n, err := strconv.Atoi(value)
		if err != nil || n < 1 { // an unset variable must not lower the number
			return errors.New("it must be a whole number, at least 1")
		}
		d.options.Approvals = n
		return nil
	})
	d.command.BoolVar(&d.options.Verify, "verify", false, "count a yes only if the phone's passkey signs it; see phones add-passkey")
}

// ApprovalFlag returns the name of a flag of [Delivery.ApprovalFlags] that was given, or "".
func (d *Delivery) ApprovalFlag() string {
	switch {
	case d.options.Approvals > 0:
		return "--approvals"
	case d.options.Verify:
		return "--verify"
	}
	return ""
}
