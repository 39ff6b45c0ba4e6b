// SPDX-License-Identifier: Apache-2.0

package command

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"quorumseal.dev/verifier/internal/rules"
	"quorumseal.dev/verifier/internal/shown"
)

// Names and versions from documents are shown as they are: section 5 allows only plain characters in them.

func (in *inquiry) verifiedScreen(r *rules.Release) string {
	organisation, verb := in.question.Trust.Organisation, "is"
	if len(in.paths) > 1 {
		verb = "are"
	}
	lines := []string{fmt.Sprintf("✓ %s %s %s %s, as %s approved it on %s",
		in.subject(), verb, r.Product, r.Version, organisation, shown.Instant(r.ApprovedAt))}
	width := 0
	for _, seats := range r.Seats {
		width = max(width, len(seats.Role))
	}
	for _, seats := range r.Seats {
		lines = append(lines, fmt.Sprintf("  %-*s  %s", width, seats.Role, approvers(seats)))
	}
	if r.Provisional() {
		lines = append(lines, "! A break-glass: fewer people approved it, and it ends on "+shown.Instant(r.Ends))
	}
	if len(r.Waivers) > 0 {
		lines = append(lines, "! Checks that were waived: "+strings.Join(r.Waivers, ", "))
	}
	if r.KnownUntil.IsZero() {
		lines = append(lines, "? Whether it was revoked since: give --status status.json")
	} else {
		lines = append(lines, fmt.Sprintf("· Not revoked up to %s, says %s's status file", shown.Instant(r.KnownUntil), organisation))
	}
	return strings.Join(append(lines, in.remarks()...), "\n")
}

func approvers(seats rules.Seats) string {
	var names []string
	for _, approver := range seats.Approvers {
		name := approver.Name
		if approver.Machine {
			name += " (a machine)"
		}
		if approver.Passkey {
			name += " (by passkey)"
		}
		names = append(names, name)
	}
	return strings.Join(names, ", ")
}

func (in *inquiry) refusedScreen(refusal *rules.Refusal) string {
	opening := "✗ Cannot verify"
	if exit := refusal.Exit(); exit == 7 {
		opening = "✗ Do not use " + in.subject() + " yet"
	} else if exit > 2 {
		opening = "✗ Do not use " + in.subject()
	}
	reason, next := in.explain(refusal)
	lines := []string{opening + ": " + reason + "."}
	if refusal.Fact != "" {
		lines = append(lines, "  ("+refusal.Fact+")")
	}
	lines = append(lines, "  "+next+" ["+refusal.Code+"]")
	return strings.Join(append(lines, in.remarks()...), "\n")
}

func (in *inquiry) explain(refusal *rules.Refusal) (reason, next string) {
	organisation := "its publisher"
	if in.question.Trust != nil {
		organisation = in.question.Trust.Organisation
	}
	fill := strings.NewReplacer("{organisation}", organisation, "{document}", in.reading)
	return fill.Replace(sentences[refusal.Code].reason), fill.Replace(sentences[refusal.Code].next)
}

func (in *inquiry) subject() string {
	if len(in.paths) > 1 {
		return fmt.Sprintf("these %d files", max(len(in.paths), len(in.question.Files)))
	}
	return shown.Foreign(filepath.Base(in.paths[0]))
}

func (in *inquiry) remarks() (lines []string) {
	if in.passedOver != nil {
		lines = append(lines, "! Passed over status.json beside it, which does not verify ["+in.passedOver.Code+"]")
	}
	if in.at != "" && !in.question.At.IsZero() {
		lines = append(lines, "! Judged as of "+shown.Instant(in.question.At)+" (--at), not by the clock")
	}
	return lines
}

func (in *inquiry) jsonAnswer(r *rules.Release, err error) string {
	answer := map[string]any{"verified": err == nil}
	if err != nil {
		refusal := rules.AsRefusal(err)
		answer["code"], answer["detail"] = refusal.Code, refusal.Fact
		answer["reason"], answer["next"] = in.explain(refusal)
	} else {
		answer["product"], answer["version"], answer["provisional"] = r.Product, r.Version, r.Provisional()
		roles := map[string][]string{}
		for _, seats := range r.Seats {
			for _, approver := range seats.Approvers {
				roles[seats.Role] = append(roles[seats.Role], approver.Name)
			}
		}
		answer["approvers"] = roles
		if !r.KnownUntil.IsZero() {
			answer["not_revoked_up_to"] = r.KnownUntil.Format(time.RFC3339)
		}
	}
	if remarks := in.remarks(); remarks != nil {
		answer["remarks"] = remarks
	}
	text, _ := json.Marshal(answer) // texts, lists and booleans always encode
	return string(text)
}
