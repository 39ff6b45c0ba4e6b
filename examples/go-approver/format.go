// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// The types below are the documents of docs/reference/specification.md, section 2. An optional field has "omitzero".

type payload[T any] struct {
	Type          string    `json:"_type"`
	PredicateType string    `json:"predicateType"`
	Predicate     T         `json:"predicate"`
	Subject       []subject `json:"subject"`
}

type subject struct {
	Name   string `json:"name"`
	Digest hashes `json:"digest"`
	URI    string `json:"uri,omitzero"`
}

type hashes struct {
	SHA256 string `json:"sha256"`
}

type key struct {
	Scheme      string `json:"scheme"`
	Public      string `json:"public"`
	Application string `json:"application,omitzero"`
	MLDSA44     string `json:"mldsa44,omitzero"`
}

type signer struct {
	Name    string   `json:"name"`
	Machine bool     `json:"machine"`
	Roles   []string `json:"roles"`
	Keys    []key    `json:"keys"`
}

type requirement struct {
	Role      string   `json:"role"`
	Threshold int      `json:"threshold"`
	Checks    []string `json:"checks"`
}

type root struct {
	Organization string        `json:"organisation"`
	Previous     string        `json:"previous,omitzero"`
	Signers      []signer      `json:"signers"`
	Quorum       []requirement `json:"quorum"`
}

type rule struct {
	Action          string        `json:"action"`
	Products        []string      `json:"products"`
	Requesters      []string      `json:"requesters"`
	RequesterCounts bool          `json:"requester_counts"`
	Quorum          []requirement `json:"quorum"`
	Veto            []string      `json:"veto"`
	Waivable        []string      `json:"waivable"`
	LastsSeconds    int           `json:"lasts_seconds,omitzero"`
}

type policy struct {
	Root        string         `json:"root"`
	History     []string       `json:"history"`
	Seen        string         `json:"seen"`
	Expires     string         `json:"expires"`
	Signers     []signer       `json:"signers"`
	Rules       []rule         `json:"rules"`
	Log         any            `json:"log"`
	RevokedKeys any            `json:"revoked_keys"`
	ReleaseKeys any            `json:"release_keys"`
	Notes       map[string]any `json:"notes,omitzero"`
}

type request struct {
	Signer     string         `json:"signer"`
	SignedAt   string         `json:"signed_at"`
	Policy     string         `json:"policy"`
	Action     string         `json:"action"`
	Product    string         `json:"product"`
	Version    string         `json:"version"`
	Artifacts  []subject      `json:"artifacts"`
	Expires    string         `json:"expires"`
	Waivers    []string       `json:"waivers"`
	Lifts      []string       `json:"lifts"`
	OnBehalfOf string         `json:"on_behalf_of,omitzero"`
	Notes      map[string]any `json:"notes,omitzero"`
}

type decision struct {
	Signer   string            `json:"signer"`
	SignedAt string            `json:"signed_at"`
	Request  string            `json:"request"`
	Roles    []string          `json:"roles"`
	Checks   []string          `json:"checks,omitzero"` // nil in a rejection, and never nil in an approval
	Notes    map[string]string `json:"notes"`
}

const timeLayout = "2006-01-02T15:04:05.000Z"

// nothing is the subject of every payload except the approval of a release.
var nothing = []subject{{Name: "nothing", Digest: hashes{strings.Repeat("0", 64)}}}

func digest(data []byte) string { return fmt.Sprintf("sha256:%x", sha256.Sum256(data)) }

// encode returns the payload of a document of the given kind, such as "approval".
func encode[T any](kind string, document T, subjects []subject) ([]byte, error) {
	return canonical(payload[T]{"https://in-toto.io/Statement/v1", "https://quorumseal.dev/" + kind + "/v1", document, subjects})
}

// decode parses a payload strictly. encoding/json accepts unknown, missing, repeated, and miscapitalized
// fields, so decode encodes the result again, and requires the same bytes.
func decode[T any](kind string, data []byte) (document T, err error) {
	var p payload[T]
	if err := json.Unmarshal(data, &p); err != nil {
		return document, err
	}
	if again, err := encode(kind, p.Predicate, nothing); err != nil || !bytes.Equal(again, data) {
		return document, fmt.Errorf("the payload is not a well-formed %s", kind)
	}
	return p.Predicate, nil
}

// canonical returns canonical JSON. json.Marshal does not, because it escapes too much and does not sort a struct.
func canonical(value any) ([]byte, error) {
	data, err := json.Marshal(value)
	if err != nil {
		return nil, err
	}
	var tree any
	if err := json.Unmarshal(data, &tree); err != nil {
		return nil, err
	}
	return appendJSON(nil, tree)
}

func appendJSON(out []byte, value any) (_ []byte, err error) {
	switch v := value.(type) {
	case bool:
		return fmt.Append(out, v), nil
	case float64:
		return fmt.Append(out, int64(v)), nil
	case string:
		return appendString(out, v), nil
	case []any:
		out = append(out, '[')
		for _, item := range v {
			if out, err = appendJSON(out, item); err != nil {
				return nil, err
			}
			out = append(out, ',')
		}
		return append(bytes.TrimSuffix(out, []byte(",")), ']'), nil
	case map[string]any:
		out = append(out, '{')
		for _, name := range slices.Sorted(maps.Keys(v)) {
			if out, err = appendJSON(append(appendString(out, name), ':'), v[name]); err != nil {
				return nil, err
			}
			out = append(out, ',')
		}
		return append(bytes.TrimSuffix(out, []byte(",")), '}'), nil
	}
	return nil, errors.New("null is not allowed")
}

func appendString(out []byte, s string) []byte {
	out = append(out, '"')
	for _, c := range []byte(s) {
		if i := strings.IndexByte("\"\\\b\t\n\f\r", c); i >= 0 {
			out = append(out, '\\', `"\btnfr`[i])
		} else if c < ' ' {
			out = fmt.Appendf(out, `\u%04x`, c)
		} else {
			out = append(out, c)
		}
	}
	return append(out, '"')
}
