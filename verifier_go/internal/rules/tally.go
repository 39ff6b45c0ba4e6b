// SPDX-License-Identifier: Apache-2.0

package rules

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Seats says who fills the seats of one role.
type Seats struct {
	Role      string
	Approvers []Approver
}

// Approver is a signer in a seat.
type Approver struct {
	Name             string
	Machine, Passkey bool
}

// holds returns the roles of a statement's signer. Under V7 the policy may no longer list the key.
func (p *policy) holds(s statement) set {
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

// tally applies C2 to C7.
func (c ceremony) tally(p *policy) ([]Seats, error) {
	rule := p.ruleFor(c.request)
	if err := c.request.validate(rule, p); err != nil {
		return nil, err
	}
	approvals, err := c.admitted(rule, p)
	if err != nil {
		return nil, err
	}
	own, passkeys, err := c.count(approvals, rule, p)
	if err != nil {
		return nil, err
	}

	// C7
	counting := map[string][]string{}
	for _, n := range rule.quorum {
		counting[n.role] = slices.Concat(own[n.role], passkeys[n.role])
	}
	sits := rule.quorum.fill(counting)
	if sits == nil {
		return nil, refusef("quorum.short", "it takes %s", rule.quorum)
	}
	var filled []Seats
	for _, n := range rule.quorum {
		seats := Seats{Role: n.role}
		for _, name := range slices.Sorted(maps.Keys(sits)) {
			if sits[name] == n.role {
				seats.Approvers = append(seats.Approvers, Approver{name, p.isMachine(name), !slices.Contains(own[n.role], name)})
			}
		}
		filled = append(filled, seats)
	}
	return filled, nil
}

func (q quorum) String() string {
	var needs []string
	for _, n := range q {
		needs = append(needs, fmt.Sprintf("%d of %s", n.threshold, n.role))
	}
	return strings.Join(needs, ", ")
}

// validate applies C2.
func (r *request) validate(rule *rule, p *policy) error {
	machine := p.isMachine(r.signer)
	switch {
	case rule == nil:
		return refusef("request.invalid", "%s has no rule for %s", r.product, r.action)
	case !p.holds(r.statement).meets(rule.requesters):
		return refusef("request.invalid", "%s may not ask for it", r.signer)
	case machine && !p.isPerson(r.onBehalfOf):
		return refusef("request.invalid", "%s is a machine, and names no person", r.signer)
	case !machine && r.onBehalfOf != "":
		return refusef("request.invalid", "%s is a person, and cannot ask for another", r.signer)
	case machine && len(r.waivers)+len(r.lifts) > 0:
		return refusef("request.invalid", "%s is a machine, and can neither waive nor lift", r.signer)
	case slices.ContainsFunc(r.waivers, func(check string) bool { return !rule.waivable.has(check) }):
		return refusef("request.invalid", "it waives a check that cannot be waived")
	}
	return nil
}

// admitted returns the approvals of those who are not left out.
func (c ceremony) admitted(rule *rule, p *policy) (approvals []decision, err error) {
	// C3
	rejected := map[string]bool{}
	for _, d := range c.decisions {
		if d.approves {
			continue
		}
		if c.request.isRequester(d.signer) {
			return nil, refusef("ceremony.cancelled", "%s cancelled it", d.signer)
		}
		held := p.holds(d.statement)
		if slices.ContainsFunc(d.roles, func(role string) bool { return rule.veto.has(role) && held.has(role) }) {
			return nil, refusef("ceremony.vetoed", "%s vetoed it", d.signer)
		}
		rejected[d.signer] = true
	}
	// C4
	for _, d := range c.decisions {
		leftOut := rejected[d.signer] ||
			c.request.isRequester(d.signer) && !rule.requesterCounts ||
			p.isMachine(d.signer) && (p.holds(d.statement).meets(rule.requesters) || temporary(rule.action))
		if d.approves && !leftOut {
			approvals = append(approvals, d)
		}
	}
	return approvals, nil
}

// count returns who counts in each role: by their own keys, and by passkeys.
func (c ceremony) count(approvals []decision, rule *rule, p *policy) (own, passkeys map[string][]string, err error) {
	// C5
	own, passkeys = map[string][]string{}, map[string][]string{}
	persons := map[string]bool{}
	for _, d := range approvals {
		held := p.holds(d.statement)
		lacks := func(check string) bool { return !d.checks.has(check) && !c.request.waivers.has(check) }
		for _, n := range rule.quorum {
			switch {
			case !d.roles.has(n.role) || !held.has(n.role):
			case d.key.IsPasskey():
				passkeys[n.role] = append(passkeys[n.role], d.signer)
			case !slices.ContainsFunc(n.checks, lacks):
				own[n.role] = append(own[n.role], d.signer)
				if p.isPerson(d.signer) {
					persons[d.signer] = true
				}
			}
		}
	}
	// C6
	approvesByPasskey := func(d decision) bool { return d.approves && d.key.IsPasskey() }
	if c.request.key.IsPasskey() || rule.action == actionBreakGlass && slices.ContainsFunc(c.decisions, approvesByPasskey) {
		return nil, nil, refuse("statement.passkey")
	}
	backed := len(persons) >= 2 || len(persons) == 1 && rule.quorum.seats() <= 2
	for _, n := range rule.quorum {
		if !backed || len(n.checks) > 0 && !slices.ContainsFunc(own[n.role], p.isPerson) {
			delete(passkeys, n.role)
		}
	}
	return own, passkeys, nil
}
