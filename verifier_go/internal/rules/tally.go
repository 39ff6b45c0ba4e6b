// SPDX-License-Identifier: Apache-2.0

package rules

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"quorumseal.dev/verifier/internal/proofs"
)

// RoleApprovals lists the signers whose approvals count for one role.
type RoleApprovals struct {
	Role      string
	Approvers []Approver
}

// Approver is a signer whose approval counts toward the quorum.
type Approver struct {
	Name             string
	Machine, Passkey bool
}

// rolesOf returns the roles of a statement's signer, or nil if the policy does not list the signer's key. That can
// happen when V7 counts old statements against the newest policy.
func (p *policy) rolesOf(s statement) set {
	if key, listed := p.signers.byKey[s.key.ID()]; listed && key.Equal(s.key) && key.owner.name == s.signer {
		return key.owner.roles
	}
	return nil
}

func (p *policy) isMachine(name string) bool {
	return p.signers.byName[name] != nil && p.signers.byName[name].machine
}

func (p *policy) isPerson(name string) bool {
	return p.signers.byName[name] != nil && !p.isMachine(name)
}

// tally counts the approvals against a policy (C2 to C7), and returns the approvers for each role.
func (c ceremony) tally(p *policy) ([]RoleApprovals, error) {
	rule := p.ruleFor(c.request)
	if err := c.request.validate(rule, p); err != nil {
		return nil, err
	}
	approvals, err := c.eligibleApprovals(rule, p)
	if err != nil {
		return nil, err
	}
	own, passkeys, err := c.count(approvals, rule, p)
	if err != nil {
		return nil, err
	}

	// C7: Each required approval must come from a different signer.
	eligible := map[string][]string{}
	for _, n := range rule.quorum {
		eligible[n.role] = slices.Concat(own[n.role], passkeys[n.role])
	}
	assigned := rule.quorum.fill(eligible)
	if assigned == nil {
		return nil, errorf("quorum.short", "the required approvals are %s", rule.quorum)
	}
	var filled []RoleApprovals
	for _, n := range rule.quorum {
		seats := RoleApprovals{Role: n.role}
		for _, name := range slices.Sorted(maps.Keys(assigned)) {
			if assigned[name] == n.role {
				seats.Approvers = append(seats.Approvers, Approver{name, p.isMachine(name), !slices.Contains(own[n.role], name)})
			}
		}
		filled = append(filled, seats)
	}
	return filled, nil
}

// hasHybridQuorum reports whether the request and a quorum of the approvals were signed with hybrid keys (V8).
func (c ceremony) hasHybridQuorum(p *policy) bool {
	_, err := c.withoutApprovalsBy(func(key proofs.Key) bool { return !key.IsHybrid() }).tally(p)
	return err == nil && c.request.key.IsHybrid()
}

func (q quorum) String() string {
	var requirements []string
	for _, n := range q {
		requirements = append(requirements, fmt.Sprintf("%d from %s", n.threshold, n.role))
	}
	return strings.Join(requirements, ", ")
}

// validate checks that the policy allows the request's signer to make this request (C2).
func (r *request) validate(rule *rule, p *policy) error {
	machine := p.isMachine(r.signer)
	switch {
	case rule == nil:
		return errorf("request.invalid", "%s has no rule for %s", r.product, r.action)
	case !p.rolesOf(r.statement).intersects(rule.requesters):
		return errorf("request.invalid", "%s is not allowed to make this request", r.signer)
	case machine && !p.isPerson(r.onBehalfOf):
		return errorf("request.invalid", "%s is a machine signer, and did not name a person as the requester", r.signer)
	case !machine && r.onBehalfOf != "":
		return errorf("request.invalid", "%s is a person, and cannot make a request for someone else", r.signer)
	case machine && len(r.waivers)+len(r.lifts) > 0:
		return errorf("request.invalid", "%s is a machine signer, and cannot waive checks or lift revocations", r.signer)
	case slices.ContainsFunc(r.waivers, func(check string) bool { return !rule.waivable.has(check) }):
		return errorf("request.invalid", "the request waives a check that cannot be waived")
	}
	return nil
}

// eligibleApprovals returns the approvals that are eligible to count. It fails if the request was canceled or vetoed.
func (c ceremony) eligibleApprovals(rule *rule, p *policy) (approvals []decision, err error) {
	// C3: A rejection by the requester cancels the request, and a rejection in a veto role vetoes it.
	rejected := map[string]bool{}
	for _, d := range c.decisions {
		if d.approves {
			continue
		}
		if c.request.isRequester(d.signer) {
			return nil, errorf("ceremony.cancelled", "%s canceled it", d.signer)
		}
		held := p.rolesOf(d.statement)
		if slices.ContainsFunc(d.roles, func(role string) bool { return rule.veto.has(role) && held.has(role) }) {
			return nil, errorf("ceremony.vetoed", "%s vetoed it", d.signer)
		}
		rejected[d.signer] = true
	}
	// C4: Exclude signers who rejected, the requester unless the rule counts them, and ineligible machines.
	for _, d := range c.decisions {
		excluded := rejected[d.signer] ||
			c.request.isRequester(d.signer) && !rule.requesterCounts ||
			p.isMachine(d.signer) && (p.rolesOf(d.statement).intersects(rule.requesters) || isTemporary(rule.action))
		if d.approves && !excluded {
			approvals = append(approvals, d)
		}
	}
	return approvals, nil
}

// count returns the signers who count for each role, separately for their own keys and for passkeys.
func (c ceremony) count(approvals []decision, rule *rule, p *policy) (own, passkeys map[string][]string, err error) {
	// C5: An approval counts for roles that it claims and the signer holds, if it has the role's required checks.
	own, passkeys = map[string][]string{}, map[string][]string{}
	people := map[string]bool{}
	for _, d := range approvals {
		held := p.rolesOf(d.statement)
		lacks := func(check string) bool { return !d.checks.has(check) && !c.request.waivers.has(check) }
		for _, n := range rule.quorum {
			switch {
			case !d.roles.has(n.role) || !held.has(n.role):
			case d.key.IsPasskey():
				passkeys[n.role] = append(passkeys[n.role], d.signer)
			case !slices.ContainsFunc(n.checks, lacks):
				own[n.role] = append(own[n.role], d.signer)
				if p.isPerson(d.signer) {
					people[d.signer] = true
				}
			}
		}
	}
	// C6: A passkey signs whatever a web page gives it, so it counts only if people also used their own keys.
	approvesByPasskey := func(d decision) bool { return d.approves && d.key.IsPasskey() }
	if c.request.key.IsPasskey() || rule.action == actionBreakGlass && slices.ContainsFunc(c.decisions, approvesByPasskey) {
		return nil, nil, newError("statement.passkey")
	}
	backed := len(people) >= 2 || len(people) == 1 && rule.quorum.seats() <= 2
	for _, n := range rule.quorum {
		if !backed || len(n.checks) > 0 && !slices.ContainsFunc(own[n.role], p.isPerson) {
			delete(passkeys, n.role)
		}
	}
	return own, passkeys, nil
}
