// SPDX-License-Identifier: Apache-2.0

// Package rules is sections 2 and 3 of the specification, as far as a verifier needs them. Bytes and the
// instant are arguments: it opens no file and reads no clock. Each step stands under the letter of its rule.
//
// Begin with verifier.go. It rests on status.go, files.go, ceremony.go, tally.go, log.go, roots.go and
// policy.go, and all of them read their documents with envelope.go and values.go.
package rules

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// Refusal is the answer no.
type Refusal struct {
	Code  string
	Fact  string // what the code alone does not say, or "". It is safe to show
	Cause string // which of a code's causes it is, where they call for different steps; or ""
}

func (r *Refusal) Error() string { return r.Code + ": " + r.Fact }

func refuse(code string) error { return &Refusal{Code: code} }

func refusef(code, fact string, values ...any) error {
	return refuseFor(code, "", fact, values...)
}

func refuseFor(code, cause, fact string, values ...any) error {
	return &Refusal{code, fmt.Sprintf(fact, values...), cause}
}

// AsRefusal returns the refusal in an error. Any other error is a defect of this program.
func AsRefusal(err error) *Refusal {
	var refusal *Refusal
	if errors.As(err, &refusal) {
		return refusal
	}
	return &Refusal{Code: "defect", Fact: strconv.QuoteToASCII(err.Error())}
}

// Exit returns the exit code of section 6.
func (r *Refusal) Exit() int {
	switch r.Code {
	case "defect":
		return 1
	case "release.revoked", "release.revoked_key", "release.held", "release.lapsed":
		return 4
	case "release.provisional":
		return 6
	case "status.missing", "status.stale", "clock.behind":
		return 7
	}
	if strings.HasPrefix(r.Code, "usage.") {
		return 2
	}
	return 3
}
