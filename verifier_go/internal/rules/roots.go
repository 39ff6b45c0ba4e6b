// SPDX-License-Identifier: Apache-2.0

package rules

import "slices"

type root struct {
	digest, previous string
	signers          roster
	quorum           quorum
}

func openRoot(e envelope) (*root, error) {
	var signers []*signer
	r, err := readSigned(e, "root", func(f field) *root {
		f.only("organisation", "previous", "signers", "quorum", "notes")
		readName(f.get("organisation"))
		signers = readSigners(f.get("signers"))
		return &root{digest: e.digest, previous: optional(f.get("previous"), readDigest), quorum: readQuorum(f.get("quorum"))}
	})
	if err != nil {
		return nil, err
	}
	// P3
	if r.signers, err = newRoster(signers); err != nil {
		return nil, err
	}
	return r, r.quorum.validate()
}

// signed says whether the root's quorum has signed, by P2.
func (r *root) signed(e envelope) bool {
	message := e.message()
	counting := map[string][]string{}
	for _, s := range e.signatures {
		key, listed := r.signers.byKey[s.keyID]
		if !listed || key.owner.machine || key.IsPasskey() || !key.Signed(message, s.bytes) {
			continue
		}
		for _, role := range key.owner.roles {
			counting[role] = append(counting[role], key.owner.name)
		}
	}
	return r.quorum.fill(counting) != nil
}

// chain is the roots and the policy that a bundle or status file brings.
type chain struct {
	roots  []envelope
	policy envelope
}

func readChain(f field) chain {
	return chain{list(f.get("roots"), 1, 1000, readEnvelope), readEnvelope(f.get("policy"))}
}

// lastRoot applies P1. Digests vouch for the roots before the pinned one, and signatures for those after it.
func (c chain) lastRoot(pinned string) (*root, error) {
	start := slices.IndexFunc(c.roots, func(e envelope) bool { return e.digest == pinned })
	if start < 0 {
		return nil, refuse("root.not_pinned")
	}
	last, err := openRoot(c.roots[start])
	if err != nil {
		return nil, err
	}
	later := last
	for _, e := range slices.Backward(c.roots[:start]) {
		if later.previous != e.digest {
			return nil, refuse("root.chain")
		}
		if later, err = openRoot(e); err != nil {
			return nil, err
		}
	}
	for _, e := range c.roots[start+1:] {
		if !last.signed(e) {
			return nil, refuse("root.quorum")
		}
		next, err := openRoot(e)
		if err != nil {
			return nil, err
		}
		if next.previous != last.digest {
			return nil, refuse("root.chain")
		}
		last = next
	}
	return last, nil
}

// verify returns the policy, if P holds for it.
func (c chain) verify(pinned string) (*policy, error) {
	// P1
	last, err := c.lastRoot(pinned)
	if err != nil {
		return nil, err
	}
	// P2
	if !last.signed(c.policy) {
		return nil, refuse("root.quorum")
	}
	p, err := openPolicy(c.policy)
	if err != nil {
		return nil, err
	}
	if p.root != last.digest {
		return nil, refuse("root.chain")
	}
	// P3, as far as it needs the root
	for _, revoked := range p.revokedKeys {
		if last.signers.lists(revoked.id) {
			return nil, refusef("policy.invalid", "its root lists a key that it revokes")
		}
	}
	return p, nil
}
