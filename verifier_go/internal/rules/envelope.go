// SPDX-License-Identifier: Apache-2.0

package rules

import (
	"fmt"
	"slices"
	"strings"

	"quorumseal.dev/verifier/internal/proofs"
	"quorumseal.dev/verifier/internal/strictjson"
)

const payloadType = "application/vnd.in-toto+json"

var noSubjects = `[{"digest":{"sha256":"` + strings.Repeat("0", 64) + `"},"name":"nothing"}]`

func typeNamed(name string) string { return "https://quorumseal.dev/" + name + "/v1" }

// open judges in the order of section 5: the JSON, the type, the spelling. It returns which of the kinds it found.
func open(data []byte, signed bool, kinds ...string) (field, string, error) {
	value, canonical, err := strictjson.Parse(data)
	if err != nil {
		return field{}, "", refusef("format.malformed", "%v", err)
	}
	states := func(name, text string) bool { return value.Member(name) != nil && value.Member(name).Text == text }
	found := slices.IndexFunc(kinds, func(kind string) bool {
		if signed {
			return states("_type", "https://in-toto.io/Statement/v1") && states("predicateType", typeNamed(kind))
		}
		return states("_type", typeNamed(kind))
	})
	if found < 0 {
		return field{}, "", refusef("format.unknown", "its type should be %s", typeNamed(kinds[0]))
	}
	kind := kinds[found]
	if !canonical && signed {
		return field{}, "", refusef("format.malformed", "a signed part's JSON is not canonical")
	}
	if !canonical && kind != "trust" {
		return field{}, "", refuseFor("format.malformed", "reformatted", "its JSON is not canonical")
	}
	return document(value, kind), kind, nil
}

func openFile(data []byte, kind string) (field, error) {
	f, _, err := open(data, false, kind)
	return f, err
}

// envelope is a payload that nothing has vouched for yet, and signatures that nobody has tried.
type envelope struct {
	payload    []byte
	digest     string
	signatures []signature
}

type signature struct {
	keyID string
	bytes []byte
}

func readEnvelope(f field) envelope {
	f.only("payload", "payloadType", "signatures")
	f.get("payloadType").oneOf(payloadType)
	e := envelope{payload: f.get("payload").base64()}
	e.digest = proofs.Digest(e.payload)
	e.signatures = list(f.get("signatures"), 1, 64, func(f field) signature {
		f.only("keyid", "sig")
		return signature{readDigest(f.get("keyid")), f.get("sig").base64()}
	})
	for i := 1; i < len(e.signatures); i++ {
		f.get("signatures").expect(e.signatures[i-1].keyID < e.signatures[i].keyID, "in ascending order of keyid")
	}
	return e
}

// message returns what DSSE signs.
func (e envelope) message() []byte {
	return fmt.Appendf(nil, "DSSEv1 %d %s %d %s", len(payloadType), payloadType, len(e.payload), e.payload)
}

func (e envelope) signedOnlyBy(key proofs.Key) bool {
	return len(e.signatures) == 1 && e.signatures[0].keyID == key.ID() && key.Signed(e.message(), e.signatures[0].bytes)
}

// signedDocument is an envelope's payload, whose predicate is still to be read.
type signedDocument struct {
	kind      string
	predicate field
	subjects  string // as canonical JSON
}

func (e envelope) open(kinds ...string) (signedDocument, error) {
	f, kind, err := open(e.payload, true, kinds...)
	if err != nil {
		return signedDocument{}, err
	}
	f.only("_type", "predicate", "predicateType", "subject")
	list(f.get("subject"), 0, unbounded, readSubject)
	optional(f.get("predicate").get("notes"), field.object)
	return signedDocument{kind, f.get("predicate"), f.get("subject").raw()}, f.fault()
}

// close ends the reading of a document: it returns the predicate's first fault, and applies rule D.
func (d signedDocument) close(subjects string) error {
	if err := d.predicate.fault(); err != nil {
		return err
	}
	if d.subjects != subjects {
		return refuse("statement.subjects")
	}
	return nil
}

// readSigned reads a document that has no subjects, once a signature or a digest has vouched for it.
func readSigned[T any](e envelope, kind string, read func(field) *T) (*T, error) {
	d, err := e.open(kind)
	if err != nil {
		return nil, err
	}
	predicate := read(d.predicate)
	if err := d.close(noSubjects); err != nil {
		return nil, err
	}
	return predicate, nil
}

type subject struct{ name, hash, uri string }

func readSubject(f field) subject {
	f.only("name", "digest", "uri")
	f.get("digest").only("sha256")
	return subject{f.get("name").artifactName(), readHash(f.get("digest").get("sha256")), optional(f.get("uri"), readAddress)}
}
