// SPDX-License-Identifier: Apache-2.0

package rules

import (
	"cmp"
	"slices"
	"time"

	"quorumseal.dev/verifier/internal/proofs"
	"quorumseal.dev/verifier/internal/shown"
)

// Status is a status file for which S1 and S3 hold.
type Status struct {
	policy      *policy
	roots       []envelope
	signedAt    time.Time
	entry       entry
	outcomes    []outcome
	heads       []string // heads[i] is the head before outcomes[i]
	revocations []revocation
}

type outcome struct {
	commit, json string
	revocation   *revocation
}

type revocation struct {
	commit, product, version string
	artifacts                []string
	until                    time.Time // zero unless it is a hold
}

func readOutcome(f field) outcome {
	f.only("commit", "revocation")
	commit := readDigest(f.get("commit"))
	return outcome{commit, f.raw(), optional(f.get("revocation"), func(f field) *revocation {
		f.only("product", "version", "artifacts", "until")
		return &revocation{
			commit:    commit,
			product:   readName(f.get("product")),
			version:   readVersion(f.get("version")),
			artifacts: f.get("artifacts").set(readHash),
			until:     optional(f.get("until"), field.instant),
		}
	})}
}

// ReadStatus applies S1 and S3 to a status file.
func ReadStatus(data []byte, trust *Trust) (*Status, error) {
	f, err := openFile(data, "status-file")
	if err != nil {
		return nil, err
	}
	f.only("_type", "roots", "policy", "status")
	chain, signed := readChain(f), readEnvelope(f.get("status"))
	if err := f.fault(); err != nil {
		return nil, err
	}

	// S1
	p, err := chain.verify(trust.root)
	if err != nil {
		return nil, err
	}
	if !signed.signedOnlyBy(p.log.key) {
		return nil, refuse("status.signature")
	}
	var given []proof
	var recent [][]entry
	s, err := readSigned(signed, "status", func(f field) *Status {
		f.only("signed_at", "outcomes", "entry", "proofs", "recent", "notes")
		given = readProofs(f.get("proofs"))
		recent = list(f.get("recent"), 0, 100, func(f field) []entry {
			f.only("entries")
			return readEntries(f.get("entries"))
		})
		return &Status{
			policy:   p,
			roots:    chain.roots,
			signedAt: f.get("signed_at").instant(),
			entry:    readEntry(f.get("entry")),
			outcomes: list(f.get("outcomes"), 0, unbounded, readOutcome),
		}
	})
	if err != nil {
		return nil, err
	}
	s.heads = []string{proofs.Digest(nil)}
	for _, o := range s.outcomes {
		s.heads = append(s.heads, proofs.Digest([]byte(s.lastHead()+o.json)))
		if o.revocation != nil {
			s.revocations = append(s.revocations, *o.revocation)
		}
	}
	holdsLastHead := document(s.entry.body, "body").raw() == `{"head":"`+s.lastHead()+`"}`
	if s.entry.kind != "status" || s.entry.policy != p.digest || !holdsLastHead || !slices.Contains(s.heads, p.seen) {
		return nil, refuse("status.invalid")
	}
	if _, err := p.log.witnessed(s.entry, given); err != nil {
		return nil, err
	}

	// S3
	for _, entries := range recent {
		c, err := verifyCeremony(entries, p)
		if err != nil {
			return nil, err
		}
		if !c.request.releases() {
			s.revocations = append(s.revocations, c.revocation(p))
		}
	}
	return s, nil
}

func (s *Status) lastHead() string { return s.heads[len(s.heads)-1] }

func (c ceremony) revocation(p *policy) revocation {
	r := revocation{commit: c.commit.digest, product: c.request.product, version: c.request.version, until: c.end(p)}
	for _, artifact := range c.request.artifacts {
		r.artifacts = append(r.artifacts, artifact.hash)
	}
	return r
}

// fresh applies S2.
func (s *Status) fresh(trust *Trust, at time.Time) error {
	switch {
	case s.signedAt.After(at.Add(clockSkew)):
		return datedAhead("the status file", s.signedAt, at)
	case s.entry.at.After(at.Add(clockSkew)):
		return datedAhead("the status file", s.entry.at, at)
	case at.After(s.signedAt.Add(trust.maxSignedAge)):
		return refusef("status.stale", "it was signed on %s", shown.Instant(s.signedAt))
	case at.After(s.entry.at.Add(trust.maxWitnessedAge)):
		return refusef("status.stale", "witnesses vouch for it as of %s", shown.Instant(s.entry.at))
	case !at.Before(s.policy.expires):
		return refusef("policy.expired", "it expired on %s", shown.Instant(s.policy.expires))
	}
	return nil
}

func datedAhead(document string, dated, at time.Time) error {
	return refusef("clock.behind", "%s is dated %s, but the clock says %s", document, shown.Instant(dated), shown.Instant(at))
}

// Decide applies S4: it returns the status that decides, or nil, with the revocations of all.
func Decide(statuses []*Status) (*Status, error) {
	if len(statuses) == 0 {
		return nil, nil
	}
	decides := *slices.MaxFunc(statuses, func(a, b *Status) int {
		return cmp.Or(
			cmp.Compare(len(a.policy.lineage), len(b.policy.lineage)),
			cmp.Compare(len(a.outcomes), len(b.outcomes)),
			a.entry.at.Compare(b.entry.at),
			a.signedAt.Compare(b.signedAt),
		)
	})
	for _, s := range statuses {
		isItsRoot := func(root envelope) bool { return root.digest == s.policy.root }
		if !decides.policy.knows(s.policy.digest) || !slices.ContainsFunc(decides.roots, isItsRoot) {
			return nil, refuse("policy.fork")
		}
	}
	decides.revocations = nil
	for _, s := range statuses {
		if s.policy.digest == decides.policy.digest && !slices.Contains(decides.heads, s.lastHead()) {
			return nil, refuse("log.fork")
		}
		decides.revocations = append(decides.revocations, s.revocations...)
	}
	return &decides, nil
}

// headsFrom returns the heads within which a commit lies: none if it is not listed, or there is no status.
func (s *Status) headsFrom(commit string) set {
	if s == nil {
		return nil
	}
	position := slices.IndexFunc(s.outcomes, func(o outcome) bool { return o.commit == commit })
	if position < 0 {
		return nil
	}
	return slices.Sorted(slices.Values(s.heads[position+1:]))
}
