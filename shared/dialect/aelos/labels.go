package aelos

import "blindpost/shared/relay/core"

// Labels returns the label values that this dialect uses in metrics.
func Labels() core.Labels {
	return core.Labels{
		Dialect:  name,
		Roles:    []string{roleBoat, roleViewer},
		Refusals: []string{codeAuth, codeProto, codeBoatOffline, codeLimit},
		Frames: []string{typeHello, typeHs1, typeHs2, typePing, typePong, kindSnapshot, kindResult, kindCommand, kindIdentify,
			kindUnexpected, kindOversize, kindUndecodable},
		Drops: []string{dropUndecodable, dropNotFound, dropSlow, dropRate, dropRole, dropProto, dropOffline, dropTooLarge, dropLost},
		Jobs:  []string{jobHello, jobExpiry, jobSettle, jobSeat},
	}
}
