// SPDX-License-Identifier: Apache-2.0

package main

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"crypto/mldsa"

	pb "quorumseal.dev/examples/go-approver/api"
)

// pin is what the approver already trusts. The coordinator can move it forward, but never back.
type pin struct {
	Root   string `json:"root"`
	Policy string `json:"oldest_policy"`
}

// organization is a verified policy, together with the digests of that policy and of its root.
type organization struct {
	name   string
	pin    pin
	policy policy
}

// openRequest is a verified request, together with its digest and its rule.
type openRequest struct {
	request
	digest string
	rule   rule
}

// message returns the bytes that a DSSE signature covers.
func message(payload []byte) []byte {
	return fmt.Appendf(nil, "DSSEv1 28 application/vnd.in-toto+json %d %s", len(payload), payload)
}

func (k key) id() string { return digest([]byte(k.Public)) }

// signed reports whether the envelope has a valid signature by the key. Only the scheme ed25519 counts.
func (k key) signed(e *pb.Envelope) bool {
	id := k.id()
	i := slices.IndexFunc(e.GetSignatures(), func(s *pb.Envelope_Signature) bool { return s.GetKeyid() == id })
	der, err := base64.StdEncoding.Strict().DecodeString(k.Public)
	if i < 0 || err != nil || k.Scheme != "ed25519" || k.Application != "" {
		return false
	}
	signature, msg := e.Signatures[i], message(e.Payload)
	parsed, _ := x509.ParsePKIXPublicKey(der)
	if public, ok := parsed.(ed25519.PublicKey); !ok || !ed25519.Verify(public, msg, signature.Sig) {
		return false
	}
	if k.MLDSA44 == "" { // The listed key decides whether a second signature is needed. The envelope does not.
		return true
	}
	size := mldsa.MLDSA44().PublicKeySize()
	if len(signature.Mldsa44) < size || digest(signature.Mldsa44[:size]) != k.MLDSA44 {
		return false
	}
	second, err := mldsa.NewPublicKey(mldsa.MLDSA44(), signature.Mldsa44[:size])
	return err == nil && mldsa.Verify(second, msg, signature.Mldsa44[size:], nil) == nil
}

func (s signer) signed(e *pb.Envelope) bool {
	return slices.ContainsFunc(s.Keys, func(k key) bool { return k.signed(e) })
}

func (s signer) has(role string) bool { return slices.Contains(s.Roles, role) }

// signed reports whether distinct people who signed the envelope can fill every seat of the root's quorum.
func (r root) signed(e *pb.Envelope) bool {
	people := slices.DeleteFunc(slices.Clone(r.Signers), func(s signer) bool { return s.Machine || !s.signed(e) })
	seated := map[string]string{} // from a person's name to the role of their seat
	var fill func(role string, tried map[string]bool) bool
	fill = func(role string, tried map[string]bool) bool {
		for _, p := range people {
			if p.has(role) && !tried[p.Name] {
				tried[p.Name] = true
				// A person who has a seat can move if someone else can take that seat.
				if old, taken := seated[p.Name]; !taken || fill(old, tried) {
					seated[p.Name] = role
					return true
				}
			}
		}
		return false
	}
	for _, need := range r.Quorum {
		for range need.Threshold {
			if !fill(need.Role, map[string]bool{}) {
				return false
			}
		}
	}
	return len(seated) > 0
}

// distinct reports whether no name or key occurs twice among the signers (rule P3).
func distinct(signers []signer) bool {
	var all []string
	for _, s := range signers {
		all = append(all, s.Name)
		for _, k := range s.Keys {
			all = append(all, k.id())
			if k.MLDSA44 != "" {
				all = append(all, k.MLDSA44)
			}
		}
	}
	return len(slices.Compact(slices.Sorted(slices.Values(all)))) == len(all)
}

// verifyPolicy follows the chain from the pinned root to the policy (step 3 of the guide).
// It parses a payload only after a digest or a quorum has authenticated that payload.
func verifyPolicy(response *pb.GetPolicyResponse, trusted pin) (*organization, error) {
	first := slices.IndexFunc(response.GetRoots(), func(e *pb.Envelope) bool { return digest(e.GetPayload()) == trusted.Root })
	if first < 0 {
		return nil, errors.New("the pinned root is missing")
	}
	var last root
	var lastDigest string
	for i, e := range response.Roots[first:] {
		if i > 0 && !last.signed(e) {
			return nil, errors.New("a root is not signed by the quorum of the root before it")
		}
		next, err := decode[root]("root", e.Payload)
		switch {
		case err != nil:
			return nil, err
		case i > 0 && next.Previous != lastDigest:
			return nil, errors.New("the roots do not form a chain")
		case !distinct(next.Signers):
			return nil, errors.New("a root lists a name or a key twice")
		}
		last, lastDigest = next, digest(e.Payload)
	}
	if !last.signed(response.Policy) {
		return nil, errors.New("the policy is not signed by the quorum of the root")
	}
	p, err := decode[policy]("policy", response.Policy.Payload)
	current := pin{lastDigest, digest(response.Policy.Payload)}
	switch {
	case err != nil:
		return nil, err
	case p.Root != lastDigest:
		return nil, errors.New("the policy belongs to another root")
	case !distinct(p.Signers):
		return nil, errors.New("the policy lists a name or a key twice")
	case trusted.Policy != "" && trusted.Policy != current.Policy && !slices.Contains(p.History, trusted.Policy):
		return nil, errors.New("the policy does not descend from the last policy that was seen")
	}
	return &organization{last.Organization, current, p}, nil
}

// verifyRequest checks that an authorized requester signed the request under this policy (step 4).
func (o *organization) verifyRequest(e *pb.Envelope) (*openRequest, error) {
	i := slices.IndexFunc(o.policy.Signers, func(s signer) bool { return s.signed(e) })
	if i < 0 || len(e.Signatures) != 1 {
		return nil, errors.New("it needs exactly one signature, by an Ed25519 key that the policy lists")
	}
	requester := o.policy.Signers[i]
	r, err := decode[request]("request", e.Payload)
	j := slices.IndexFunc(o.policy.Rules, func(x rule) bool { return x.Action == r.Action && slices.Contains(x.Products, r.Product) })
	forPerson := slices.ContainsFunc(o.policy.Signers, func(s signer) bool { return s.Name == r.OnBehalfOf && !s.Machine })
	switch {
	case err != nil:
		return nil, err
	case r.Signer != requester.Name:
		return nil, errors.New("its signer does not own the key")
	case r.Policy != o.pin.Policy:
		return nil, errors.New("it belongs to another policy")
	case j < 0 || !slices.ContainsFunc(o.policy.Rules[j].Requesters, requester.has):
		return nil, errors.New("no rule lets its signer request this")
	case requester.Machine && !forPerson, !requester.Machine && r.OnBehalfOf != "":
		return nil, errors.New("its on_behalf_of is invalid")
	}
	return &openRequest{r, digest(e.Payload), o.policy.Rules[j]}, nil
}

// The fields of notes that docs/reference/statements.md defines. Any other field could be a restriction.
var (
	requestNotes = strings.Fields("deadline escalates evidence reason ticket vetoes")
	policyNotes  = strings.Fields(`accounts agents blocks break_glass_per_quarter deadline_seconds drill
		discarded jobs max_extensions report_within_seconds seal shipped sources status_url tag_prefixes targets
		threshold_keys unblocks veto_window_seconds`)
)

func onlyKnown(notes map[string]any, known []string) bool {
	for name := range notes {
		if !slices.Contains(known, name) {
			return false
		}
	}
	return true
}

func expired(timestamp string, now time.Time) bool {
	t, err := time.Parse(timeLayout, timestamp)
	return err != nil || !now.Before(t)
}

// approvable returns the roles in which me can approve the request after performing the checks (step 4).
func (o *organization) approvable(r *openRequest, me signer, checks []string, now time.Time) ([]string, error) {
	switch {
	case r.Action != "release" || len(r.Artifacts) == 0:
		return nil, errors.New("it is not a release of files")
	case expired(r.Expires, now) || expired(o.policy.Expires, now):
		return nil, errors.New("the request or the policy has expired")
	case !onlyKnown(r.Notes, requestNotes) || !onlyKnown(o.policy.Notes, policyNotes):
		return nil, errors.New("the request or the policy has unknown notes")
	case r.OnBehalfOf != "": // This includes every CI job, whose key the coordinator has.
		return nil, errors.New("a machine requested it")
	case r.Notes["vetoes"] != nil: // This program does not read the log, so it cannot show who vetoed and why.
		return nil, errors.New("its version was vetoed")
	case len(r.Lifts) > 0 || len(r.Waivers) > 0:
		return nil, errors.New("it lifts a revocation or waives a check")
	case slices.ContainsFunc(r.Artifacts, func(a subject) bool { return a.URI != "" }):
		return nil, errors.New("it includes a container image")
	case r.Signer == me.Name && !r.rule.RequesterCounts:
		return nil, errors.New("you requested it")
	}
	var roles []string
	for _, need := range r.rule.Quorum {
		if me.has(need.Role) && !slices.ContainsFunc(need.Checks, func(c string) bool { return !slices.Contains(checks, c) }) {
			roles = append(roles, need.Role)
		}
	}
	if roles == nil {
		return nil, errors.New("you have no role in its quorum, or -checks lacks a check that your role requires")
	}
	slices.Sort(roles)
	return roles, nil
}
