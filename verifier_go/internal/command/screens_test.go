// SPDX-License-Identifier: Apache-2.0

package command

import (
	"os"
	"strings"
	"testing"
)

// screenOf runs the conformance case in the working directory, and returns the output.
func screenOf(t *testing.T, more ...string) string {
	_, screen := run(append(readCase(t).Words, more...)...)
	return screen
}

func TestScreenSaysWhatIsWrongAndWhatToDo(t *testing.T) {
	for name, wanted := range map[string]string{
		"A-consumer-allows-another-name":                "! download was approved as widget.tar.gz",
		"A-folder-has-file-too-many":                    "is not part of the release)\n  Move that file",
		"V6-bytes-were-revoked-under-another-version":   ", which contains the same file as version ",
		"V6-bytes-are-held-under-another-version":       ", which contains the same file as version ",
		"S2-required-status-was-signed-too-long-ago":    "? Cannot determine whether widget.tar.gz may be used",
		"S2-required-status-is-signed-too-far-ahead":    "dated 4 Jan 2027, 09:05 UTC, but the time is 4 Jan 2027, 09:00 UTC",
		"V2-commit-is-too-far-ahead":                    "(the bundle is dated 4 Jan 2027",
		"command-no-trust-file-is-named":                "Get trust.json from the vendor",
		"documents-trust-file-has-unknown-field":        "an object without the unknown field ",
		"documents-trust-file-lacks-field":              "but is missing)\n  Correct the file",
		"json-trust-file-has-last-comma":                "see line 1)\n  Correct the file",
		"json-trust-file-has-byte-order-mark":           "byte order mark)\n  Correct the file",
		"U-unknown-key-vetoes":                          "Upgrade quorumseal-verify",
		"command-status-beside-is-of-later-format":      "upgrade quorumseal-verify",
		"S4-later-entry-decides-before-later-signature": "acme may have retired it",
		"V8-it-is-required-and-witness-is-classical":    "(the witness threshold depends on a classical key)",
		"json-bundle-has-space":                         "do not let any program reformat it",
	} {
		enter(t, name)
		if screen := unwrapped(t, screenOf(t)); !strings.Contains(screen, wanted) {
			t.Errorf("%s: wanted %q in\n%s", name, wanted, screen)
		}
	}
}

func TestPostQuantumProofsAndReplacedRootsAreMentionedOnlyWhenTheyApply(t *testing.T) {
	for name, wanted := range map[string]struct{ postQuantum, replacedRoot bool }{
		"V8-every-key-is-classical":              {false, false},
		"V8-release-after-migration-has-old-pin": {false, true},
		"V8-release-after-migration-has-new-pin": {true, false},
	} {
		enter(t, name)
		screen := unwrapped(t, screenOf(t))
		if strings.Contains(screen, "This proof is post-quantum") != wanted.postQuantum ||
			strings.Contains(screen, "has replaced the root of trust") != wanted.replacedRoot {
			t.Errorf("%s: wanted %+v in\n%s", name, wanted, screen)
		}
	}
}

func TestAStatusThatIsNotFreshDoesNotReassure(t *testing.T) {
	for name, wanted := range map[string]string{
		"S2-status-that-is-not-required-is-years-old":   " 4 Jan 2027, 09:00 UTC (3285 days ago), because the status file is too old. Download",
		"S2-status-that-is-not-required-is-of-future":   ", because the status file is dated in the future. Check your clock.",
		"S2-former-witnesses-keep-expired-policy-fresh": "the status file's policy has expired. Download",
	} {
		enter(t, name)
		trust, err := os.ReadFile("trust.json")
		must(t, err)
		lenient := strings.Replace(string(trust), "true", "false", 1) // The only Boolean is status_required.
		must(t, os.WriteFile("trust.json", []byte(lenient), 0o600))
		for _, answer := range []string{unwrapped(t, screenOf(t)), screenOf(t, "--json")} {
			reassures := strings.Contains(answer, "Not revoked") || strings.Contains(answer, "not_revoked_up_to")
			if reassures || !strings.Contains(answer, "? It is unknown whether this release") || !strings.Contains(answer, wanted) {
				t.Errorf("%s: wanted %q in\n%s", name, wanted, answer)
			}
		}
	}
}

func TestAStatusThatDoesNotListTheReleaseDoesNotReassure(t *testing.T) {
	const wanted = "? It is unknown whether this release has been revoked. To check, download acme's latest status.json"
	for _, name := range []string{"V3-commit-is-as-old-as-status-entry", "V3-commit-is-later-than-status-entry"} {
		enter(t, name)
		for _, answer := range []string{unwrapped(t, screenOf(t)), screenOf(t, "--json")} {
			reassures := strings.Contains(answer, "Not revoked") || strings.Contains(answer, "not_revoked_up_to")
			if reassures || !strings.Contains(answer, wanted) {
				t.Errorf("%s: wanted %q in\n%s", name, wanted, answer)
			}
		}
	}
}

func TestAFreshStatusVouchesForNoTimeAfterNow(t *testing.T) {
	enter(t, "S2-required-statuss-entry-is-five-minutes-ahead")
	if answer := screenOf(t, "--json"); !strings.Contains(answer, `"not_revoked_up_to":"2027-01-04T09:00:00Z"`) {
		t.Error(answer)
	}
}

func TestABreakGlassGetsNoTick(t *testing.T) {
	enter(t, "V7-newest-policy-would-allow-break-glass")
	screen := screenOf(t)
	if !strings.HasPrefix(screen, "! widget.tar.gz is widget 1.0, which has only an emergency") || strings.Contains(screen, "✓") {
		t.Error(screen)
	}
}

func TestReadmeShowsTheExamplesRealScreen(t *testing.T) {
	readme, err := os.ReadFile("../../README.md")
	must(t, err)
	t.Chdir("../../..")
	_, example, _ := strings.Cut(strings.ReplaceAll(string(readme), "\\\n", ""), `$ "$verify"`)
	args, rest, _ := strings.Cut(example, "\n")
	wanted, _, _ := strings.Cut(rest, "```")
	if _, screen := run(strings.Fields(args)...); screen != wanted {
		t.Errorf("wanted\n%s\ngot\n%s", wanted, screen)
	}
}

func TestAMissingBundleMayLieInsideTheDirectory(t *testing.T) {
	enter(t, "A-folder-is-whole-release")
	must(t, os.Rename("bundle.json", "release/widget"+bundleSuffix))
	_, screen := run("release", "--trust", "trust.json")
	if !strings.Contains(unwrapped(t, screen), "inside a directory that you are verifying, specify it with --bundle") {
		t.Error(screen)
	}
}
