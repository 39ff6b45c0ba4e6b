// SPDX-License-Identifier: Apache-2.0

package rules

import (
	"slices"
	"time"

	"quorumseal.dev/verifier/internal/proofs"
)

const (
	actionRelease    = "release"
	actionRevoke     = "revoke"
	actionBreakGlass = "break-glass"
	actionHold       = "hold"
)

func readAction(f field) string {
	return f.oneOf(actionRelease, actionRevoke, actionBreakGlass, actionHold)
}

func temporary(action string) bool { return action == actionBreakGlass || action == actionHold }

type policy struct {
	digest, root, seen string
	lineage            []string
	expires            time.Time
	signers            roster
	rules              []*rule
	log                log
	revokedKeys        []revokedKey
	releaseKeys        []proofs.Key
}

type revokedKey struct{ id, goodUntil string }

type rule struct {
	action                               string
	products, requesters, veto, waivable set
	requesterCounts                      bool
	quorum                               quorum
	lasts                                *time.Duration
}

// openPolicy reads a policy that something has vouched for, and applies P3 and P4 to it alone.
func openPolicy(e envelope) (*policy, error) {
	var signers []*signer
	p, err := readSigned(e, "policy", func(f field) *policy {
		f.only("root", "history", "seen", "expires", "signers", "rules", "log", "revoked_keys", "release_keys", "notes")
		signers = readSigners(f.get("signers"))
		return &policy{
			digest:      e.digest,
			root:        readDigest(f.get("root")),
			lineage:     append(list(f.get("history"), 0, unbounded, readDigest), e.digest),
			seen:        readDigest(f.get("seen")),
			expires:     f.get("expires").instant(),
			rules:       list(f.get("rules"), 0, unbounded, readRule),
			log:         readLog(f.get("log")),
			revokedKeys: list(f.get("revoked_keys"), 0, unbounded, readRevokedKey),
			releaseKeys: list(f.get("release_keys"), 0, unbounded, readReleaseKey),
		}
	})
	if err != nil {
		return nil, err
	}
	if p.signers, err = newRoster(signers); err != nil {
		return nil, err
	}
	if err := p.validateKeys(); err != nil {
		return nil, err
	}
	return p, p.validateRules()
}

func readRule(f field) *rule {
	f.only("action", "products", "requesters", "veto", "waivable", "requester_counts", "quorum", "lasts_seconds")
	return &rule{
		action:          readAction(f.get("action")),
		products:        f.get("products").set(readName),
		requesters:      f.get("requesters").set(readName),
		veto:            f.get("veto").set(readName),
		waivable:        f.get("waivable").set(readName),
		requesterCounts: f.get("requester_counts").boolean(),
		quorum:          readQuorum(f.get("quorum")),
		lasts:           optional(f.get("lasts_seconds"), func(f field) *time.Duration { lasts := f.seconds(); return &lasts }),
	}
}

func readRevokedKey(f field) revokedKey {
	f.only("id", "good_until")
	return revokedKey{readDigest(f.get("id")), readDigest(f.get("good_until"))}
}

func readReleaseKey(f field) proofs.Key {
	f.only("key", "products")
	f.get("products").set(readName)
	return readKey(f.get("key"))
}

// validateKeys applies P3 to keys and witnesses.
func (p *policy) validateKeys() error {
	keys := append(slices.Clone(p.releaseKeys), p.log.key)
	for _, w := range p.log.witnesses {
		keys = append(keys, w.key)
	}
	others := map[string]bool{}
	for _, key := range keys {
		if others[key.ID()] || p.signers.lists(key.ID()) {
			return refusef("policy.invalid", "a key is listed twice")
		}
		others[key.ID()] = true
	}
	for _, revoked := range p.revokedKeys {
		if others[revoked.id] || p.signers.lists(revoked.id) {
			return refusef("policy.invalid", "it lists a key that it revokes")
		}
	}
	if repeats(p.log.witnesses, func(w witness) string { return w.name }) {
		return refusef("policy.invalid", "a witness is listed twice")
	}
	return nil
}

func (p *policy) validateRules() error {
	ruled := map[[2]string]bool{}
	for _, r := range p.rules {
		// P3
		if err := r.quorum.validate(); err != nil {
			return err
		}
		for _, product := range r.products {
			if ruled[[2]string{r.action, product}] {
				return refusef("policy.invalid", "%s has two rules for %s", product, r.action)
			}
			ruled[[2]string{r.action, product}] = true
		}
		// P4
		if temporary(r.action) != (r.lasts != nil) || r.lasts != nil && (*r.lasts == 0 || *r.lasts > 14*day) {
			return refusef("policy.invalid", "a rule for %s has a wrong `lasts_seconds`", r.action)
		}
		if (temporary(r.action) || r.requesterCounts) && r.quorum.seats() < 2 {
			return refusef("policy.invalid", "a rule for %s needs two seats or more", r.action)
		}
	}
	return nil
}

// ruleFor returns the rule of a request, or nil.
func (p *policy) ruleFor(r *request) *rule {
	for _, rule := range p.rules {
		if rule.action == r.action && rule.products.has(r.product) {
			return rule
		}
	}
	return nil
}

// knows says whether the policy's lineage has that digest.
func (p *policy) knows(digest string) bool { return slices.Contains(p.lineage, digest) }
