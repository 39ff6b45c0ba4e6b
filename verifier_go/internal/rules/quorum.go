// SPDX-License-Identifier: Apache-2.0

package rules

import "quorumseal.dev/verifier/internal/proofs"

type signer struct {
	name    string
	machine bool
	roles   set
	keys    []proofs.Key
}

func readSigners(f field) []*signer {
	return list(f, 1, 1000, func(f field) *signer {
		f.only("name", "machine", "roles", "keys")
		return &signer{
			name:    readName(f.get("name")),
			machine: f.get("machine").boolean(),
			roles:   f.get("roles").set(readName),
			keys:    list(f.get("keys"), 0, 8, readKey),
		}
	})
}

func readKey(f field) proofs.Key {
	f.only("scheme", "public", "application")
	return proofs.Key{
		Scheme:      readName(f.get("scheme")),
		Public:      f.get("public").text(),
		Application: optional(f.get("application"), func(f field) *string { text := f.text(); return &text }),
	}
}

// roster is the signers of a root or policy, by their names and by the ids of their keys.
type roster struct {
	byName map[string]*signer
	byKey  map[string]ownedKey
}

type ownedKey struct {
	proofs.Key
	owner *signer
}

// newRoster applies P3 to signers.
func newRoster(signers []*signer) (roster, error) {
	r := roster{map[string]*signer{}, map[string]ownedKey{}}
	for _, s := range signers {
		if r.byName[s.name] != nil {
			return roster{}, refusef("policy.invalid", "%s is listed twice", s.name)
		}
		r.byName[s.name] = s
		for _, key := range s.keys {
			if r.lists(key.ID()) {
				return roster{}, refusef("policy.invalid", "a key of %s is listed twice", s.name)
			}
			r.byKey[key.ID()] = ownedKey{key, s}
		}
	}
	return r, nil
}

func (r roster) lists(keyID string) bool { return r.byKey[keyID].owner != nil }

type need struct {
	role      string
	threshold int
	checks    set
}

type quorum []need

func readQuorum(f field) quorum {
	return list(f, 1, 10, func(f field) need {
		f.only("role", "threshold", "checks")
		return need{readName(f.get("role")), int(f.get("threshold").integer(1, 64)), f.get("checks").set(readName)}
	})
}

// validate applies P3 to a quorum.
func (q quorum) validate() error {
	if repeats(q, func(n need) string { return n.role }) {
		return refusef("policy.invalid", "a quorum has a role twice")
	}
	return nil
}

func (q quorum) seats() (seats int) {
	for _, n := range q {
		seats += n.threshold
	}
	return seats
}

// fill seats distinct signers, given who counts in each role. It returns the role in which each sits, or nil if
// a seat stays empty. A signer who sits already moves over if another can take the place: so whenever there is a
// seating, this finds one.
func (q quorum) fill(counting map[string][]string) map[string]string {
	sits := map[string]string{}
	var seatOne func(role string, tried map[string]bool) bool
	seatOne = func(role string, tried map[string]bool) bool {
		tried[role] = true
		for _, name := range counting[role] {
			if present, seated := sits[name]; !seated || !tried[present] && seatOne(present, tried) {
				sits[name] = role
				return true
			}
		}
		return false
	}
	for _, n := range q {
		for range n.threshold {
			if !seatOne(n.role, map[string]bool{}) {
				return nil
			}
		}
	}
	return sits
}

func repeats[T any](items []T, identity func(T) string) bool {
	seen := map[string]bool{}
	for _, item := range items {
		seen[identity(item)] = true
	}
	return len(seen) < len(items)
}
