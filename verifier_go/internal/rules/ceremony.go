// SPDX-License-Identifier: Apache-2.0

package rules

import (
	"time"

	"quorumseal.dev/verifier/internal/proofs"
)

// statement is what requests and decisions have in common.
type statement struct {
	signer   string
	signedAt time.Time
	key      proofs.Key // that signed it
}

func readStatement(f field, key proofs.Key) statement {
	return statement{readName(f.get("signer")), f.get("signed_at").instant(), key}
}

type request struct {
	statement
	digest, policy           string
	action, product, version string
	artifacts                []subject
	approvedSubjects         string // what D asks of its approvals
	expires                  time.Time
	waivers, lifts           set
	onBehalfOf               string
}

func openRequest(e envelope, key proofs.Key) (*request, error) {
	return readSigned(e, "request", func(f field) *request {
		f.only("signer", "signed_at", "policy", "action", "product", "version", "artifacts", "expires",
			"waivers", "lifts", "on_behalf_of", "notes")
		r := &request{
			statement:        readStatement(f, key),
			digest:           e.digest,
			policy:           readDigest(f.get("policy")),
			action:           readAction(f.get("action")),
			product:          readName(f.get("product")),
			version:          readVersion(f.get("version")),
			artifacts:        list(f.get("artifacts"), 0, 1000, readSubject),
			approvedSubjects: noSubjects,
			expires:          f.get("expires").instant(),
			waivers:          f.get("waivers").set(readName),
			lifts:            f.get("lifts").set(readDigest),
			onBehalfOf:       optional(f.get("on_behalf_of"), readName),
		}
		if r.action == actionRelease {
			r.approvedSubjects = f.get("artifacts").raw()
		}
		f.get("artifacts").expect(!repeats(r.artifacts, func(s subject) string { return s.name }), "of distinct names")
		f.get("artifacts").expect(len(r.artifacts) > 0 || !r.releases(), "at least one")
		f.get("expires").expect(r.expires.After(r.signedAt) && r.expires.Sub(r.signedAt) <= 90*day, "within 90 days after signed_at")
		f.get("lifts").expect(len(r.lifts) == 0 || r.action == actionRelease, "empty")
		return r
	})
}

func (r *request) releases() bool { return r.action == actionRelease || r.action == actionBreakGlass }

func (r *request) isRequester(name string) bool { return name == r.signer || name == r.onBehalfOf }

type decision struct {
	statement
	approves      bool
	request       string
	roles, checks set
}

func openDecision(e envelope, key proofs.Key, r *request) (decision, error) {
	signed, err := e.open("approval", "rejection")
	if err != nil {
		return decision{}, err
	}
	f := signed.predicate
	d := decision{
		statement: readStatement(f, key),
		approves:  signed.kind == "approval",
		request:   readDigest(f.get("request")),
		roles:     f.get("roles").set(readName),
	}
	if !d.approves {
		f.only("signer", "signed_at", "request", "roles", "notes")
		return d, signed.close(noSubjects)
	}
	f.only("signer", "signed_at", "request", "roles", "checks", "notes")
	d.checks = f.get("checks").set(readName)
	return d, signed.close(r.approvedSubjects)
}

// ceremony is a request, the decisions on it, and its commit.
type ceremony struct {
	request   *request
	decisions []decision
	commit    entry
}

func readEntries(f field) []entry { return list(f, 2, 1000, readEntry) }

// verifyCeremony returns the ceremony, if all of C holds.
func verifyCeremony(entries []entry, p *policy) (ceremony, error) {
	if err := chained(entries, p); err != nil {
		return ceremony{}, err
	}
	last := len(entries) - 1
	c := ceremony{commit: entries[last]}
	stands := map[string]bool{}
	for _, e := range entries[:last] {
		signed, key, err := signedStatement(e, p)
		if err != nil {
			return ceremony{}, err
		}
		if stands[signed.digest] {
			return ceremony{}, refusef("ceremony.chain", "a statement stands twice")
		}
		stands[signed.digest] = true
		if err := c.add(signed, key, p); err != nil {
			return ceremony{}, err
		}
	}
	_, err := c.tally(p)
	return c, err
}

// chained applies what C1 says of the entries.
func chained(entries []entry, p *policy) error {
	previous := ""
	for i, e := range entries {
		kind := "statement"
		if i == len(entries)-1 {
			kind = "commit"
		}
		if e.kind != kind || e.policy != p.digest || e.ceremony != entries[0].ceremony || e.previous != previous {
			return refusef("ceremony.chain", "entry %d does not belong there", i+1)
		}
		previous = e.digest
	}
	return nil
}

// signedStatement returns an entry's envelope, if it has one signature, valid, by a key of the policy.
func signedStatement(e entry, p *policy) (envelope, ownedKey, error) {
	body := document(e.body, "body")
	signed := readEnvelope(body)
	if err := body.fault(); err != nil {
		return envelope{}, ownedKey{}, err
	}
	key, listed := p.signers.byKey[signed.signatures[0].keyID]
	if !listed || !signed.signedOnlyBy(key.Key) {
		return envelope{}, ownedKey{}, refuse("statement.signature")
	}
	return signed, key, nil
}

// add reads the next statement, and applies what C1 says of it.
func (c *ceremony) add(signed envelope, key ownedKey, p *policy) error {
	var s statement
	var belongs bool
	if c.request == nil {
		r, err := openRequest(signed, key.Key)
		if err != nil {
			return err
		}
		c.request = r
		s, belongs = r.statement, r.policy == p.digest && r.digest == c.commit.ceremony
	} else {
		d, err := openDecision(signed, key.Key, c.request)
		if err != nil {
			return err
		}
		c.decisions = append(c.decisions, d)
		s, belongs = d.statement, d.request == c.request.digest
	}
	switch {
	case !belongs:
		return refusef("ceremony.chain", "a statement of %s belongs to another request or policy", s.signer)
	case s.signer != key.owner.name:
		return refusef("statement.signature", "%s signed in the name of %s", key.owner.name, s.signer)
	case c.request.signedAt.After(c.commit.at.Add(clockSkew)):
		return refuse("statement.time")
	}
	return nil
}

// end returns when a temporary action ends, or the zero time for one that holds for good.
func (c ceremony) end(p *policy) time.Time {
	if lasts := p.ruleFor(c.request).lasts; lasts != nil {
		return c.request.signedAt.Add(*lasts)
	}
	return time.Time{}
}
