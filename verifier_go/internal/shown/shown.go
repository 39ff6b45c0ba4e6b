// SPDX-License-Identifier: Apache-2.0

// Package shown writes values for a person's screen.
package shown

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
)

const (
	longest = 60 // so that foreign text fits a line
	columns = 79
	indent  = "    " // deeper than any line of ours, so wrapped foreign text cannot pose as one
)

var plain = regexp.MustCompile(`^[A-Za-z0-9._+@/~-]+$`)

// Foreign writes text that others chose, such as a file's name. Unless it is a plain word, it is quoted and in
// ASCII, so it can neither move the cursor nor pose as ours. Of a long text only the end is shown.
func Foreign(text string) string {
	end := text[max(0, len(text)-longest):]
	for len(quoted(end)) > longest {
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

// Instant writes an instant as people say it.
func Instant(at time.Time) string { return at.UTC().Format("2 Jan 2006, 15:04 UTC") }

// Age writes how long ago something was, rounded down.
func Age(age time.Duration) string {
	switch hours := int(age.Hours()); {
	case hours >= 48:
		return fmt.Sprintf("%d days", hours/24)
	case hours >= 2:
		return fmt.Sprintf("%d hours", hours)
	}
	return "less than 2 hours"
}

// Screen joins lines, and wraps them at spaces, since a terminal would break them inside a word.
func Screen(lines []string) string {
	var wrapped []string
	for _, line := range lines {
		words := strings.Split(line, " ")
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
