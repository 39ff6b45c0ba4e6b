// SPDX-License-Identifier: Apache-2.0

// This file implements "Finding the status files" in section 6 of the specification.
//
// The command relies on the saved status and on one more file. That file is the adjacent status.json, unless the
// consumer has chosen another source with --status or a status_url. The adjacent file can then still refuse a release,
// but it cannot vouch for one, because a mirror could supply a status under a policy that the consumer's own source
// has never published. Each bundle must therefore pass twice: first without the adjacent file, and then with it.

package command

import (
	"path/filepath"
	"slices"
	"strings"

	"quorumseal.dev/verifier/internal/rules"
	"quorumseal.dev/verifier/internal/strictjson"
)

// loadStatuses sets the status that the command relies on, and the status for the second pass if one is needed.
func (in *invocation) loadStatuses() (err error) {
	var saved, second *rules.Status
	if in.status != "" {
		if second, err = in.readStatus(in.status); err != nil {
			return err
		}
	}
	if path := strings.TrimSuffix(in.trust, ".json") + ".status.json"; exists(path) {
		if saved, err = in.readStatus(path); err != nil {
			return err
		}
	}
	hasOwnSource := in.status != "" || in.skipsDownload()
	if !hasOwnSource && exists(in.adjacentStatusPath()) {
		if second, err = in.readAdjacentStatus(saved); err != nil {
			return err
		}
	}
	if in.input.Status, err = mergeStatuses(saved, second); err != nil {
		return err
	}
	if hasOwnSource {
		return in.loadSecondPassStatus(saved, second)
	}
	return nil
}

// loadSecondPassStatus merges the adjacent status file with the files that the command relies on.
func (in *invocation) loadSecondPassStatus(saved, named *rules.Status) error {
	adjacent, err := in.readStatus(in.adjacentStatusPath())
	if err != nil {
		return nil // Anyone may have put the file there, so it counts only if it is genuine.
	}
	if adjacent == saved || adjacent == named {
		return nil // A copy of a file from the first pass cannot refuse anything that the first pass accepts.
	}
	if in.secondPassStatus, err = mergeStatuses(saved, named, adjacent); err != nil {
		return blameAdjacentStatus(err)
	}
	return nil
}

// checkSecondPass verifies a bundle again with the adjacent status file, if the first pass left that file out.
func (in *invocation) checkSecondPass(bundle string) error {
	if in.secondPassStatus == nil {
		return nil
	}
	if _, err := rules.Verify(bundle, in.input.WithOptionalStatus(in.secondPassStatus)); err != nil {
		return blameAdjacentStatus(err)
	}
	return nil
}

// blameAdjacentStatus names the adjacent status file in an error, which would otherwise seem to come from the
// consumer's own source.
func blameAdjacentStatus(err error) error {
	failure := *rules.AsError(err)
	if failure.Detail != "" {
		failure.Detail += ", "
	}
	failure.Detail += "according to the status.json in the same directory"
	return &failure
}

// skipsDownload reports whether a verifier with network access would download the trust file's status_url.
func (in *invocation) skipsDownload() bool {
	return in.status == "" && in.input.Trust.UsesStatusURL(in.offline)
}

func (o options) adjacentStatusPath() string {
	return filepath.Join(o.parentDirectory(), "status.json")
}

// mergeStatuses merges the statuses that are not nil (S4). It returns nil if there are none.
func mergeStatuses(statuses ...*rules.Status) (*rules.Status, error) {
	var distinct []*rules.Status
	for _, status := range statuses {
		if status != nil && !slices.Contains(distinct, status) {
			distinct = append(distinct, status)
		}
	}
	return rules.MergeStatuses(distinct)
}

func (in *invocation) readStatus(path string) (*rules.Status, error) {
	data, err := in.read("status file", path)
	if err != nil {
		return nil, err
	}
	return in.openStatus(data)
}

// openStatus verifies a status file (S1 and S3). The saved, named, and adjacent files are often copies of one large
// file, so identical bytes are verified only once, and yield the same pointer.
func (in *invocation) openStatus(data string) (*rules.Status, error) {
	if status, found := in.verifiedStatuses[data]; found {
		return status, nil
	}
	status, err := rules.ReadStatus(data, in.input.Trust)
	if err != nil {
		return nil, err
	}
	in.verifiedStatuses[data] = status
	return status, nil
}

// readAdjacentStatus reads the adjacent status file if there is no other source. It returns nil if the file belongs
// to another program, or is invalid and older than the saved status. Any other invalid file is an error. Otherwise, a
// revoked release would verify as soon as the status file was truncated or grew too large.
func (in *invocation) readAdjacentStatus(saved *rules.Status) (status *rules.Status, err error) {
	data, err := in.read("status file", in.adjacentStatusPath())
	if err == nil {
		status, err = in.openStatus(data)
	}
	switch {
	case err == nil:
		return status, nil
	case isUnrelatedJSON(data):
		in.ignoredStatus = "it is not a Quorumseal status file"
	case saved.Supersedes(data):
		in.ignoredStatus = "the status file next to your trust file is newer"
	default:
		failure := rules.AsError(err)
		reason, _ := in.explain(failure)
		return nil, &rules.Error{Code: "status.unreadable", Detail: strings.TrimSuffix(reason+": "+failure.Detail, ": ")}
	}
	return nil, nil
}

// isUnrelatedJSON reports whether a file looks like complete JSON, and does not mention the type of a status file.
func isUnrelatedJSON(data string) bool {
	text := strings.Trim(data, " \t\r\n")
	isEnclosed := func(start, end string) bool { return strings.HasPrefix(text, start) && strings.HasSuffix(text, end) }
	return len(data) <= strictjson.MaxBytes && !strings.Contains(text, "quorumseal.dev/status-file/") &&
		(isEnclosed("{", "}") || isEnclosed("[", "]"))
}
