// SPDX-License-Identifier: Apache-2.0

package command

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

const (
	good    = "S1-status-lists-release"
	revoked = "V6-release-is-revoked"
)

var given = []string{"--trust", "trust.json", "--bundle", "bundle.json", "--at", "2027-01-04T09:30:00Z"}

// enter copies a conformance case to a temporary directory, and makes that the working directory.
func enter(t *testing.T, name string) {
	directory := t.TempDir()
	must(t, os.CopyFS(directory, os.DirFS(filepath.Join(cases, name))))
	t.Chdir(directory)
}

// unwrapped checks that the output fits in 79 columns, and returns it with its wrapped lines joined.
func unwrapped(t *testing.T, screen string) string {
	t.Helper()
	for line := range strings.SplitSeq(screen, "\n") {
		if len([]rune(line)) > 79 {
			t.Errorf("too wide: %s", line)
		}
	}
	return strings.ReplaceAll(screen, "\n    ", " ")
}

func expect(t *testing.T, wantedExit int, wantedText string, args ...string) {
	t.Helper()
	if exit, screen := run(slices.Concat(args, given)...); exit != wantedExit || !strings.Contains(unwrapped(t, screen), wantedText) {
		t.Errorf("%q: wanted exit %d and\n%s\ngot exit %d and\n%s", args, wantedExit, wantedText, exit, screen)
	}
}

func TestScreenSaysWhoApprovedWhatIsKnownAndThatTheTimeWasGiven(t *testing.T) {
	enter(t, good)
	expect(t, 0, `✓ Verified: widget.tar.gz is widget 1.0, approved by acme on 4 Jan 2027, 09:00 UTC.
  engineering  alice
  security     carol
· Not revoked as of 4 Jan 2027, 09:00 UTC, according to acme's status file.
! This result applies to 4 Jan 2027, 09:30 UTC, because --at was specified.
`, "widget.tar.gz")
}

func TestScreenSaysThatAStatusWasPassedOverAndRevocationsAreUnknown(t *testing.T) {
	enter(t, good)
	must(t, os.WriteFile("status.json", []byte("{"), 0o600))
	expect(t, 0, "? It is unknown whether this release has been revoked. To check, download acme's latest status.json "+
		"and specify it with --status.\n! The status.json in the same directory was ignored", "widget.tar.gz")
}

func TestScreenWarnsOfWhatIsWeakerThanUsual(t *testing.T) {
	for name, warning := range map[string]string{
		"V7-newest-policy-would-allow-break-glass":  "expires on 7 Jan 2027, 09:00 UTC",
		"C5-waived-check-is-not-stated":             "! These checks were waived: scan",
		"C6-one-own-key-and-passkey-fill-two-seats": " (by passkey)",
		"C4-machine-that-cannot-ask-has-seat":       " (machine signer)",
	} {
		enter(t, name)
		expect(t, 0, warning, "widget.tar.gz", "--allow-break-glass")
	}
}

func TestRefusalHasTheAnswerTheNextStepAndTheCode(t *testing.T) {
	enter(t, revoked)
	expect(t, 4, `✗ Do not use widget.tar.gz: acme has revoked it.
  (the revocation applies to widget 1.0)
  Ask acme which version replaces this one. [release.revoked]
`, "widget.tar.gz")
}

func TestFilesThatAreTooLargeAreRefused(t *testing.T) {
	for _, name := range []string{"trust.json", "status.json", "bundle.json"} {
		enter(t, good)
		must(t, os.Truncate(name, 8<<20+1))
		expect(t, 3, "(it is larger than 8 MiB)", "widget.tar.gz", "--status", "status.json")
	}
}

func TestItGivesUpAmongTooManyBundles(t *testing.T) {
	for count, size := range map[int]int{101: 0, 2: 4<<20 + 1} {
		enter(t, good)
		for i := range count {
			must(t, os.WriteFile(strconv.Itoa(i)+bundleSuffix, make([]byte, size), 0o600))
		}
		if exit, screen := run("widget.tar.gz", "--trust", "trust.json"); exit != 2 || !strings.Contains(screen, "[usage.bundles]") {
			t.Errorf("%d bundles: exit %d and\n%s", count, exit, screen)
		}
	}
}

func TestWrongUsageNeverEndsInZero(t *testing.T) {
	enter(t, good)
	must(t, os.Mkdir("empty", 0o700))
	expect(t, 2, "[usage.arguments]")
	expect(t, 2, "[usage.arguments]", "widget.tar.gz", "--version", "")
	expect(t, 2, "[usage.arguments]", "widget.tar.gz", "--version")
	expect(t, 2, "[usage.arguments]", "widget.tar.gz", "--version=2.0", "--version=1.0")
	expect(t, 2, "[usage.arguments]", "widget.tar.gz", "--renamed=no")
	expect(t, 2, "[usage.arguments]", "widget.tar.gz", "--offline", "--offline")
	expect(t, 2, "Exit codes", "widget.tar.gz", "--help")
	expect(t, 2, "[usage.unreadable]", "absent")
	expect(t, 2, "[usage.unreadable]", "empty")
}

func TestJSONGivenTwiceIsRefusedInJSON(t *testing.T) {
	enter(t, good)
	exit, printed := run(append([]string{"widget.tar.gz", "--json", "--json"}, given...)...)
	if exit != 2 || !strings.Contains(printed, `"usage.arguments"`) {
		t.Errorf("exit %d and\n%s", exit, printed)
	}
}

func TestAFileCannotPoseAsAnOption(t *testing.T) {
	for _, name := range []string{"--renamed", "--allow-break-glass", "--product=widget", "--trust"} {
		enter(t, good)
		must(t, os.WriteFile(name, nil, 0o600))
		args := []string{"widget.tar.gz", "--renamed", "--allow-break-glass", "--product=widget"}
		expect(t, 2, "[usage.ambiguous]", args...)
	}
}
