// SPDX-License-Identifier: Apache-2.0

package rules

import (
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

// Claims says whether a bundle claims to answer the question, by the first file's hash and by its name. It reads
// a request that nothing has vouched for, so it serves only to choose among several bundles (section 6).
func Claims(data []byte, q Question) (hash, name bool) {
	b, err := readBundle(data)
	if err != nil {
		return false, false
	}
	r, err := openRequest(readEnvelope(document(b.entries[0].body, "body")), proofs.Key{})
	if err != nil || !q.names(r) {
		return false, false
	}
	file := q.Files[0]
	return slices.ContainsFunc(r.artifacts, func(a subject) bool { return a.hash == file.Hash }),
		slices.ContainsFunc(r.artifacts, func(a subject) bool { return lastPart(a.name) == lastPart(file.Path) })
}
