// SPDX-License-Identifier: Apache-2.0

// Package display formats values for a terminal, and escapes untrusted text.
package display

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
)

const (
	maxUntrustedLength = 60 // The maximum length of untrusted text, chosen so that the text fits on one line.
	columns            = 79
	indent             = "    " // Wrapped lines are indented furthest, so untrusted text cannot imitate a line of our output.
)

var plain = regexp.MustCompile(`^[A-Za-z0-9._+@/~-]+$`)

// Untrusted formats untrusted text, such as a file name. Unless the text is a single plain word, it is quoted and
// escaped to ASCII, so that it cannot inject terminal control sequences or imitate this program's output. Long
// text is truncated at the start.
func Untrusted(text string) string {
	end := text[max(0, len(text)-maxUntrustedLength):]
	for len(quoted(end)) > maxUntrustedLength {
		end = end[1:]
	}
	if end != text {
		return "…" + quoted(end)
	}
	return quoted(text)
}

func quoted(text string) string {
	if plain.MatchString(text) {
		return text
	}
	return strconv.QuoteToASCII(text)
}

// Time formats a time in UTC, such as "4 Jan 2027, 09:00 UTC".
func Time(at time.Time) string { return at.UTC().Format("2 Jan 2006, 15:04 UTC") }

// Age formats a duration in whole days or hours, rounding down.
func Age(age time.Duration) string {
	switch hours := int(age.Hours()); {
	case hours >= 48:
		return fmt.Sprintf("%d days", hours/24)
	case hours >= 2:
		return fmt.Sprintf("%d hours", hours)
	}
	return "less than 2 hours"
}

// A quotation counts as one word, so that its line always has the opening quotation mark.
var wordPattern = regexp.MustCompile(`(?:"(?:\\.|[^"\\])*"|[^ ])*`)

// Wrap joins lines and wraps them at spaces, because a terminal would break them in the middle of a word.
func Wrap(lines []string) string {
	var wrapped []string
	for _, line := range lines {
		words := wordPattern.FindAllString(line, -1)
		filled := words[0]
		for _, word := range words[1:] {
			if len([]rune(filled+" "+word)) > columns {
				wrapped, filled = append(wrapped, filled), indent+word
			} else {
				filled += " " + word
			}
		}
		wrapped = append(wrapped, filled)
	}
	return strings.Join(wrapped, "\n")
}
