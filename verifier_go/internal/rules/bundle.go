// SPDX-License-Identifier: Apache-2.0

package rules

import (
	"regexp"
	"slices"

	"quorumseal.dev/verifier/internal/proofs"
)

// bundle is well formed, but nothing in it is verified.
type bundle struct {
	chain   chain
	entries []entry
	proofs  []proof
}

// readBundle reads a bundle, but none of its payloads.
func readBundle(data []byte) (*bundle, error) {
	f, err := openFile(data, "bundle")
	if err != nil {
		return nil, err
	}
	f.only("_type", "roots", "policy", "entries", "proofs", "notes")
	optional(f.get("notes"), field.object)
	b := &bundle{readChain(f), readEntries(f.get("entries")), readProofs(f.get("proofs"))}
	if err := f.fault(); err != nil {
		return nil, err
	}
	return b, nil
}

// firstPayload finds a bundle's request, even if the rest is malformed.
var firstPayload = regexp.MustCompile(`"payload":"([A-Za-z0-9+/=]*)`)

// Claims says whether a bundle claims to answer the question, by the first file's hash and by its name. It reads
// a request that nothing has vouched for, so it serves only to choose among several bundles (section 6).
func Claims(data []byte, q Question) (hash, name bool) {
	found := firstPayload.FindSubmatch(data)
	if found == nil {
		return false, false
	}
	payload, ok := proofs.Base64(string(found[1]))
	if !ok {
		return false, false
	}
	r, err := openRequest(envelope{payload: payload}, proofs.Key{})
	if err != nil || !q.names(r) {
		return false, false
	}
	file := q.Files[0]
	return slices.ContainsFunc(r.artifacts, func(a subject) bool { return a.hash == file.Hash }),
		slices.ContainsFunc(r.artifacts, func(a subject) bool { return lastPart(a.name) == lastPart(file.Path) })
}
