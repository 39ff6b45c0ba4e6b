// SPDX-License-Identifier: Apache-2.0

package rules

import (
	"slices"
	"time"

	"quorumseal.dev/verifier/internal/shown"
)

// Question is what a consumer asks of a bundle.
type Question struct {
	Trust            *Trust
	Status           *Status // or nil
	Files            []File
	Product, Version string // "" if not named
	At               time.Time

	Renamed, AllowBreakGlass, Offline bool
}

func (q Question) names(r *request) bool {
	return (q.Product == "" || q.Product == r.product) && (q.Version == "" || q.Version == r.version)
}

// Release is what a bundle has proved.
type Release struct {
	Product, Version string
	ApprovedAt       time.Time
	Seats            []Seats
	Waivers          []string
	Renamings        []Renaming
	Ends             time.Time // zero unless it is a break-glass
	KnownUntil       time.Time // up to when witnesses vouch that it was not revoked, never later than now; zero without a status
	NotFresh         error     // what S2 would say of a status that was not required, or nil
}

// Provisional tells a break-glass from a release.
func (r *Release) Provisional() bool { return !r.Ends.IsZero() }

// Verify applies V1 to V7 in their order. The first refusal is its answer.
func Verify(bundleFile []byte, q Question) (*Release, error) {
	// V1. The newest policy.
	required := q.Trust.requiresStatus(q.Offline)
	if required {
		if q.Status == nil {
			return nil, refuse("status.missing")
		}
		if err := q.Status.fresh(q.Trust, q.At); err != nil {
			return nil, err
		}
	}
	b, err := readBundle(bundleFile)
	if err != nil {
		return nil, err
	}
	own, newest, err := q.policies(b.chain, required)
	if err != nil {
		return nil, err
	}
	if q.Trust.oldestPolicy != "" && !newest.knows(q.Trust.oldestPolicy) {
		return nil, refuse("policy.too_old")
	}

	// V2. The quorum.
	c, err := verifyCeremony(b.entries, own)
	if err != nil {
		return nil, err
	}
	r := c.request
	if !r.releases() || !q.names(r) {
		return nil, refusef("release.other", "it is a %s of %s %s", r.action, r.product, r.version)
	}
	renamings, err := matchFiles(q.Files, r.artifacts, q.Renamed)
	if err != nil {
		return nil, err
	}
	if c.commit.at.After(q.At.Add(clockSkew)) {
		return nil, datedAhead("the bundle", c.commit.at, q.At)
	}

	// V3. The past is closed.
	within := q.Status.headsFrom(c.commit.digest)
	listed := len(within) > 0
	if q.Status != nil && !listed && (own.digest != newest.digest || c.commit.at.Before(q.Status.entry.at)) {
		return nil, refuse("release.unlisted")
	}
	lastTwo := newest.lineage[max(0, len(newest.lineage)-2):]
	if listed && !within.has(newest.seen) && !slices.Contains(lastTwo, own.digest) {
		return nil, refuse("release.unlisted")
	}

	// V4. Revoked keys.
	void := map[string]bool{}
	for _, revoked := range newest.revokedKeys {
		if listed && !within.has(revoked.goodUntil) {
			void[revoked.id] = true
		}
	}
	c.decisions = slices.DeleteFunc(c.decisions, func(d decision) bool { return d.approves && void[d.key.ID()] })
	seats, err := c.tally(own)
	if err != nil || void[r.key.ID()] {
		return nil, refuse("release.revoked_key")
	}

	// V5. Witnesses.
	log := own.log
	log.witnesses = slices.DeleteFunc(slices.Clone(log.witnesses), func(w witness) bool { return void[w.key.ID()] })
	witnessedAt, err := log.witnessed(c.commit, b.proofs)
	switch {
	case err != nil:
		return nil, err
	case !witnessedAt.Before(r.expires):
		return nil, refuse("request.expired")
	case !witnessedAt.Before(own.expires):
		return nil, refusef("policy.expired", "it had expired when witnesses saw the release")
	}

	// V6. Revocations.
	release := &Release{
		Product: r.product, Version: r.version, ApprovedAt: c.commit.at,
		Seats: seats, Waivers: r.waivers, Renamings: renamings, Ends: c.end(own),
	}
	if q.Status != nil {
		if err := q.notRevoked(r); err != nil {
			return nil, err
		}
		release.KnownUntil = slices.MinFunc([]time.Time{q.Status.entry.at, q.At}, time.Time.Compare)
		release.NotFresh = q.Status.fresh(q.Trust, q.At)
	}

	// V7. Break-glass.
	if r.action == actionBreakGlass {
		if !q.At.Before(release.Ends) {
			return nil, refusef("release.lapsed", "it ended on %s", shown.Instant(release.Ends))
		}
		if _, err := c.tally(newest); err != nil {
			return nil, refusef("release.lapsed", "the newest policy would not allow it")
		}
		if !q.AllowBreakGlass {
			return nil, refusef("release.provisional", "it ends on %s", shown.Instant(release.Ends))
		}
	}
	return release, nil
}

// policies returns the bundle's own policy and the newest one, by V1.
func (q Question) policies(c chain, statusRequired bool) (own, newest *policy, err error) {
	if q.Status == nil {
		own, err = c.verify(q.Trust.root)
		return own, own, err
	}
	if q.Status.policy.knows(c.policy.digest) {
		own, err = openPolicy(c.policy)
		return own, q.Status.policy, err
	}
	own, err = c.verify(q.Status.policy.root)
	switch {
	case err != nil:
		return nil, nil, err
	case !own.knows(q.Status.policy.digest):
		return nil, nil, refuse("policy.fork")
	case statusRequired:
		return nil, nil, refusef("status.stale", "the bundle has a newer policy")
	}
	return own, own, nil
}

// notRevoked applies V6.
func (q Question) notRevoked(r *request) (held error) {
	hashes := map[string]bool{}
	for _, file := range q.Files {
		hashes[file.Hash] = true
	}
	for _, revoked := range q.Status.revocations {
		named := revoked.version == r.version ||
			slices.ContainsFunc(revoked.artifacts, func(hash string) bool { return hashes[hash] })
		what := revoked.product + " " + revoked.version
		if revoked.version != r.version {
			what += ", which has the same bytes as this " + r.version
		}
		switch {
		case revoked.product != r.product || !named || r.lifts.has(revoked.commit):
		case revoked.until.IsZero():
			return refusef("release.revoked", "the revocation is of %s", what)
		case q.At.Before(revoked.until):
			held = refusef("release.held", "until %s, the hold is on %s", shown.Instant(revoked.until), what)
		}
	}
	return held
}
