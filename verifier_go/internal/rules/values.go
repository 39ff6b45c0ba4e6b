// SPDX-License-Identifier: Apache-2.0

package rules

import (
	"math"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"

	"quorumseal.dev/verifier/internal/proofs"
	"quorumseal.dev/verifier/internal/shown"
	"quorumseal.dev/verifier/internal/strictjson"
)

const (
	unbounded  = math.MaxInt
	day        = 24 * time.Hour
	clockSkew  = 5 * time.Minute
	timeLayout = "2006-01-02T15:04:05.000Z"
)

// field is a place in a document. Its methods return the value there, if it is written as section 5 says. If
// not, they return an empty one, and the document remembers its first fault: so a reader is a plain list of
// fields, and asks for fault once, before it uses any of them.
type field struct {
	value *strictjson.Value // nil if absent
	name  string
	first *error
}

func document(value *strictjson.Value, name string) field { return field{value, name, new(error)} }

func (f field) fault() error { return *f.first }

func (f field) expect(holds bool, what string) bool {
	if !holds && *f.first == nil {
		*f.first = refusef("format.malformed", "`%s` should be %s", f.name, what)
	}
	return holds
}

func (f field) is(kind strictjson.Kind, what string) bool {
	if f.value == nil {
		return f.expect(false, what+", but is missing")
	}
	return f.expect(f.value.Kind == kind, what)
}

// only allows an object no other fields than these. One that it lacks is a fault when it is read.
func (f field) only(names ...string) {
	if f.is(strictjson.Object, "an object") {
		for _, member := range f.value.Items {
			if !slices.Contains(names, member.Name) {
				f.expect(false, "without the unknown field "+shown.Foreign(member.Name))
				return
			}
		}
	}
}

func (f field) get(name string) field {
	if f.value == nil {
		return field{nil, name, f.first}
	}
	return field{f.value.Member(name), name, f.first}
}

// raw returns the canonical JSON of a value that a reader has accepted.
func (f field) raw() string {
	if f.value == nil {
		return ""
	}
	return f.value.Raw
}

func optional[T any](f field, read func(field) T) (zero T) {
	if f.value == nil {
		return zero
	}
	return read(f)
}

func list[T any](f field, least, most int, read func(field) T) (items []T) {
	if !f.is(strictjson.List, "a list") ||
		!f.expect(least <= len(f.value.Items) && len(f.value.Items) <= most, "a list of another length") {
		return nil
	}
	for _, item := range f.value.Items {
		if items = append(items, read(field{item, f.name, f.first})); f.fault() != nil {
			return nil
		}
	}
	return items
}

// set is a list in ascending order, without repetition.
type set []string

func (s set) has(item string) bool {
	_, found := slices.BinarySearch(s, item)
	return found
}

func (s set) meets(other set) bool { return slices.ContainsFunc(s, other.has) }

func (f field) set(read func(field) string) set {
	items := list(f, 0, unbounded, read)
	for i := 1; i < len(items); i++ {
		f.expect(items[i-1] < items[i], "in ascending order, without repetition")
	}
	return items
}

func (f field) object() *strictjson.Value {
	f.is(strictjson.Object, "an object")
	return f.value
}

func (f field) boolean() bool { return f.is(strictjson.Boolean, "true or false") && f.raw() == "true" }

func (f field) integer(least, most int64) int64 {
	if !f.is(strictjson.Integer, "a number") ||
		!f.expect(least <= f.value.Integer && f.value.Integer <= most, "a number within its bounds") {
		return 0
	}
	return f.value.Integer
}

func (f field) seconds() time.Duration { return time.Duration(f.integer(0, 31_622_400)) * time.Second }

func (f field) text() string {
	if !f.is(strictjson.Text, "a text") {
		return ""
	}
	return f.value.Text
}

func (f field) oneOf(choices ...string) string {
	f.expect(slices.Contains(choices, f.text()), "one of "+strings.Join(choices, ", "))
	return f.text()
}

// spelt returns the reader of texts that match the pattern, and have no more bytes than longest.
func spelt(what string, longest int, pattern string) func(field) string {
	whole := regexp.MustCompile("^(?:" + pattern + ")$")
	return func(f field) string {
		f.expect(len(f.text()) <= longest && whole.MatchString(f.text()), what)
		return f.text()
	}
}

var (
	readHash    = spelt("a hash", 64, `[0-9a-f]{64}`)
	readDigest  = spelt("a digest", 71, `sha256:[0-9a-f]{64}`)
	readName    = spelt("a name", 64, `[a-z0-9]([a-z0-9._-]*[a-z0-9])?`)
	readVersion = spelt("a version", 64, `[A-Za-z0-9][A-Za-z0-9._+-]*`)
	readOrigin  = spelt("an origin", 128, `[A-Za-z0-9]([A-Za-z0-9._/:~-]*[A-Za-z0-9])?`)
	readAddress = spelt("an address", 2048, `[!-~]+`)
)

func (f field) instant() time.Time {
	at, err := time.Parse(timeLayout, f.text())
	f.expect(err == nil && at.Format(timeLayout) == f.text() && at.Year()/1000 == 2, "an instant")
	return at
}

func (f field) artifactName() string {
	name := f.text()
	oddPart := func(part string) bool { return part == "" || part == "." || part == ".." }
	f.expect(len(name) <= 512 && !slices.ContainsFunc(strings.Split(name, "/"), oddPart) &&
		!strings.Contains(name, `\`) && !strings.ContainsFunc(name, unicode.IsControl), "an artifact's name")
	return name
}

func (f field) base64() []byte {
	data, ok := proofs.Base64(f.text())
	f.expect(ok, "base64")
	return data
}
