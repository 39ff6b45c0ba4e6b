// SPDX-License-Identifier: Apache-2.0

// Package shown writes values for a person's screen.
package shown

import (
	"regexp"
	"strconv"
	"time"
)

const longest = 60

var plain = regexp.MustCompile(`^[A-Za-z0-9._+@/~-]+$`)

// Foreign writes text that others chose, such as a file's name. Unless it is a plain word, it is quoted and in
// ASCII, so it can neither move the cursor nor pose as ours. Of a long text only the end is shown.
func Foreign(text string) string {
	if len(text) > longest {
		return "…" + Foreign(text[len(text)-longest:])
	}
	if plain.MatchString(text) {
		return text
	}
	return strconv.QuoteToASCII(text)
}

// Instant writes an instant as people say it.
func Instant(at time.Time) string { return at.UTC().Format("2 Jan 2006, 15:04 UTC") }
