// SPDX-License-Identifier: Apache-2.0

// Package rules implements the verification rules in sections 2 and 3 of the specification. It does not open
// files or read the clock. Callers pass in the bytes and the time. Comments identify each rule by its label
// in the specification, such as V1.
//
// Start reading at Verify in verifier.go. Verification establishes the policy from the pinned root of trust
// (roots.go and policy.go), checks the request and its approvals (ceremony.go, tally.go, and quorum.go), matches
// the files (files.go), checks the witnesses (log.go), and looks for revocations (status.go). All of these
// parse their documents with envelope.go and values.go.
package rules

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"quorumseal.dev/verifier/internal/proofs"
)

// Error is an error that explains why verification failed.
type Error struct {
	Code   string // A stable error code, such as "quorum.short".
	Detail string // Optional details. Untrusted text in them is already escaped for a terminal.
	Cause  string // Optionally selects one of several messages for the same code.
}

func (r *Error) Error() string { return r.Code + ": " + r.Detail }

func newError(code string) error { return &Error{Code: code} }

func errorf(code, detail string, values ...any) error {
	return errorWithCause(code, "", detail, values...)
}

func errorWithCause(code, cause, detail string, values ...any) error {
	return &Error{code, fmt.Sprintf(detail, values...), cause}
}

// unknownSchemeError replaces the error about a signature that this version cannot check (rule U). The signature
// may well be valid, so the consumer should upgrade instead of suspecting a forgery.
func unknownSchemeError(key proofs.Key) error {
	return errorWithCause("format.unknown", "scheme", "the scheme is %s", key.Scheme)
}

// AsError returns the Error in err's chain. Any other error is a bug, and gets the code "defect".
func AsError(err error) *Error {
	if failure, ok := errors.AsType[*Error](err); ok {
		return failure
	}
	return &Error{Code: "defect", Detail: strconv.QuoteToASCII(err.Error())}
}

// Exit returns the exit code that section 6 of the specification assigns to the error.
func (r *Error) Exit() int {
	switch r.Code {
	case "defect":
		return 1
	case "release.revoked", "release.revoked_key", "release.held", "release.lapsed":
		return 4
	case "release.provisional":
		return 6
	case "status.missing", "status.stale", "status.unreadable", "clock.behind":
		return 7
	}
	if strings.HasPrefix(r.Code, "usage.") {
		return 2
	}
	return 3
}
