// Package stack checks a deployment of the relay in an AWS account, using the caller's credentials.
// It reports whether each part is healthy, and how to fix it if not. It only reads, and changes
// nothing. It finds the parts through the stack's outputs and the resource names in infra/; a test
// keeps the two packages consistent.
package stack
