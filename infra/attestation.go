//go:build cdk

package main

import (
	"path/filepath"

	"blindpost/internal/textfile"
	"blindpost/shared/dialect/agentknock/attest"
	declared "blindpost/shared/settings"
)

// The roots of attestations are some kilobytes, more than a function's environment
// holds, and no secret: they are deployed as a file beside the program of the one
// function that reads them.
const (
	rootsName = "attestation-roots.pem"
	taskRoot  = "/var/task" // where Lambda unpacks a function
)

// readAttestation reads the demand, and the roots from a file on this machine.
func (s *settings) readAttestation() (err error) {
	if s.attestation, err = attest.ParseDemand(declared.KnockAttestation.Of(s.Values)); err != nil {
		return s.Values.Wrong(declared.KnockAttestation, "%w", err)
	}
	name := declared.KnockRoots.Of(s.Values)
	if name == "" {
		return nil
	}
	s.attestationRoots, err = textfile.Read(name, textfile.MaxPEM)
	if err == nil {
		_, err = attest.ParseRoots(s.attestationRoots)
	}
	if err != nil {
		return s.Values.Wrong(declared.KnockRoots, "it must be a file with root certificates: %w", err)
	}
	return nil
}

// attestationFile is the file of the roots for functions/connect, "" without roots.
func (s *settings) attestationFile() string {
	if s.attestationRoots == nil {
		return ""
	}
	return taskRoot + "/" + rootsName
}

// checkAttestation checks what the functions cannot know, see checkFunctions.
func (s *settings) checkAttestation(c *complaints) {
	if s.attestation != attest.Off && !declared.Edge.Of(s.Values) && s.allFronts() == nil {
		c.add("blindpost:agentknock-attestation needs blindpost:edge, blindpost:binary-front or blindpost:fronts: without any there is no address where a device could claim its id")
	}
}

// bundleAttestationRoots puts the roots beside the program of functions/connect, or
// takes away those of an earlier run.
func (s *settings) bundleAttestationRoots(dir string) error {
	return bundleFile(filepath.Join(dir, rootsName), s.attestationRoots)
}
