// SPDX-License-Identifier: Apache-2.0

package command

import (
	"encoding/json"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// In this case, named.json lists the release, and the later status.json revokes it.
const revokedByAdjacent = "command-named-status-does-not-hide-revocation-beside"

func TestARefusalNamesTheAdjacentStatusOnlyIfThatFileCausedIt(t *testing.T) {
	enter(t, revokedByAdjacent)
	expect(t, 4, "(the revocation applies to widget 1.0, according to the status.json in the same directory)",
		"widget.tar.gz", "--status", "named.json")
	expect(t, 4, "(the revocation applies to widget 1.0)", "widget.tar.gz", "--status", "status.json")

	enter(t, "command-status-beside-contradicts-named-one")
	expect(t, 3, "(according to the status.json in the same directory)", "widget.tar.gz", "--status", "named.json")
}

func TestTheAdjacentStatusRefusesEveryCandidateBundle(t *testing.T) {
	enter(t, revokedByAdjacent)
	must(t, os.Link("bundle.json", "first"+bundleSuffix))
	must(t, os.Link("bundle.json", "second"+bundleSuffix))
	must(t, os.Rename("named.json", "trust.status.json"))
	addToTrust(t, statusURL)

	expectAmongBundles(t, 4, "[release.revoked]", "widget.tar.gz")
}

func TestAnAdjacentStatusDoesNotChangeTheOutputForAnAcceptedRelease(t *testing.T) {
	enter(t, "command-address-tolerates-status-beside-that-is-dated-after-time")
	withAdjacent := screenOf(t)
	must(t, os.Remove("status.json"))

	if without := screenOf(t); withAdjacent != without {
		t.Errorf("wanted\n%s\ngot\n%s", without, withAdjacent)
	}
}

func TestTheAdjacentStatusNeedNotBeFreshEvenIfAStatusIsRequired(t *testing.T) {
	enter(t, "command-address-tolerates-status-beside-that-is-dated-after-time")
	trust, err := os.ReadFile("trust.json")
	must(t, err)
	required := regexp.MustCompile(`"status_required":\s*false`).ReplaceAll(trust, []byte(`"status_required": true`))
	must(t, os.WriteFile("trust.json", required, 0o600))

	if screen := screenOf(t, "--offline"); !strings.Contains(screen, "[clock.behind]") {
		t.Errorf("as the source, the adjacent file should be refused:\n%s", screen)
	}
	if screen := screenOf(t, "--offline", "--status", "trust.status.json"); !strings.Contains(screen, "✓ Verified") {
		t.Errorf("with --status, the adjacent file's date should not matter:\n%s", screen)
	}
}

func TestTheScreenAndJSONWarnOnlyIfTheSavedStatusReplacesADownload(t *testing.T) {
	const warning = "relied on the status file saved next to your trust file instead of status_url. To check for " +
		"newer revocations, download status.json from your trust file's status_url, and specify it with --status."
	for name, c := range map[string]struct {
		hasURL, hasSaved, warns bool
		options                 []string
	}{
		"status_url":      {hasURL: true, hasSaved: true, warns: true},
		"no status_url":   {hasSaved: true},
		"no saved status": {hasURL: true},
		"--offline":       {hasURL: true, hasSaved: true, options: []string{"--offline"}},
		"--status":        {hasURL: true, hasSaved: true, options: []string{"--status", "status.json"}},
	} {
		t.Run(name, func(t *testing.T) {
			enter(t, good)
			if c.hasURL {
				addToTrust(t, statusURL)
			}
			if c.hasSaved {
				must(t, os.Link("status.json", "trust.status.json"))
			}
			args := slices.Concat([]string{"widget.tar.gz"}, c.options, given)

			_, screen := run(args...)
			_, printed := run(append(args, "--json")...)

			var answer struct{ Remarks []string }
			must(t, json.Unmarshal([]byte(printed), &answer))
			for _, output := range []string{unwrapped(t, screen), strings.Join(answer.Remarks, "\n")} {
				if strings.Contains(output, warning) != c.warns {
					t.Errorf("wanted a warning: %t, got\n%s", c.warns, output)
				}
			}
		})
	}
}

// This test counts allocations, because they measure the work and do not depend on the computer's load.
func TestCopiesOfAVerifiedStatusCostAlmostNothing(t *testing.T) {
	enter(t, good)
	allocations := func(options ...string) float64 {
		args := slices.Concat([]string{"widget.tar.gz"}, options, given)
		return testing.AllocsPerRun(3, func() {
			if exit, screen := run(args...); exit != 0 {
				t.Fatal(screen)
			}
		})
	}
	oneFile := allocations()
	must(t, os.Link("status.json", "trust.status.json"))
	must(t, os.Link("status.json", "named.json"))

	for _, options := range [][]string{nil, {"--status", "named.json"}} {
		if withCopies := allocations(options...); withCopies > 1.05*oneFile {
			t.Errorf("%q: %.0f allocations with copies, but %.0f with one file", options, withCopies, oneFile)
		}
	}
}
