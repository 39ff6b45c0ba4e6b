// SPDX-License-Identifier: Apache-2.0

package proofs

import (
	"crypto/ed25519"
	"crypto/sha512"
	"encoding/base64"
	"encoding/hex"
	"math/big"
	"slices"
	"testing"

	"filippo.io/edwards25519"
)

var neutral = edwards25519.NewIdentityPoint()

func listed(public *edwards25519.Point) Key {
	return Key{Scheme: "ed25519", Public: base64.StdEncoding.EncodeToString(append([]byte(prefixEd25519), public.Bytes()...))}
}

func scalar(parts ...[]byte) *edwards25519.Scalar {
	hash := sha512.Sum512(slices.Concat(parts...))
	s, _ := edwards25519.NewScalar().SetUniformBytes(hash[:])
	return s
}

func timesBase(s *edwards25519.Scalar) *edwards25519.Point {
	return new(edwards25519.Point).ScalarBaseMult(s)
}

// signAs signs as in RFC 8032, with an arbitrary secret, nonce, and public key. It tries messages until Go's
// library accepts the signature, so a rejection can only come from the conditions that Quorumseal adds.
func signAs(t *testing.T, public *edwards25519.Point, secret, nonce *edwards25519.Scalar) (message, signature []byte) {
	t.Helper()
	for i := range 256 {
		message = []byte{byte(i)}
		r := timesBase(nonce).Bytes()
		s := edwards25519.NewScalar().MultiplyAdd(scalar(r, public.Bytes(), message), secret, nonce)
		if signature = append(r, s.Bytes()...); ed25519.Verify(public.Bytes(), message, signature) {
			return message, signature
		}
	}
	t.Fatal("Go accepts none of the signatures")
	return nil, nil
}

func TestEd25519AcceptsOnlyKeysOfPrimeOrderAndNoNeutralR(t *testing.T) {
	encoded, _ := hex.DecodeString("26e8958fc2b227b045c3f489f2ef98f0d5dfac05d3c63339b13802886d53fc05")
	ofOrder8, _ := new(edwards25519.Point).SetBytes(encoded)
	secret, nonce, zero := scalar([]byte("secret")), scalar([]byte("nonce")), edwards25519.NewScalar()
	for name, c := range map[string]struct {
		public        *edwards25519.Point
		secret, nonce *edwards25519.Scalar
		valid         bool
	}{
		"all is honest":             {timesBase(secret), secret, nonce, true},
		"R is neutral":              {timesBase(secret), secret, zero, false},
		"the key is neutral":        {neutral, zero, nonce, false},
		"the key is of small order": {ofOrder8, zero, nonce, false},
		"the key is of mixed order": {new(edwards25519.Point).Add(timesBase(secret), ofOrder8), secret, nonce, false},
	} {
		message, signature := signAs(t, c.public, c.secret, c.nonce)
		if listed(c.public).Signed(message, signature, nil) != c.valid {
			t.Errorf("%s: valid should be %v", name, c.valid)
		}
	}
}

func TestEd25519RefusesASignatureWithLAddedToS(t *testing.T) {
	secret := scalar([]byte("secret"))
	message, signature := signAs(t, timesBase(secret), secret, scalar([]byte("nonce")))
	order, _ := new(big.Int).SetString("1000000000000000000000000000000014def9dea2f79cd65812631a5cf5d3ed", 16)
	s := signature[32:]
	slices.Reverse(s)
	order.Add(order, new(big.Int).SetBytes(s)).FillBytes(s)
	slices.Reverse(s)
	if listed(timesBase(secret)).Signed(message, signature, nil) {
		t.Error("it is accepted")
	}
}

func TestBase64HasOneSpelling(t *testing.T) {
	for text, valid := range map[string]bool{"/w==": true, "": true, "/w": false, "/x==": false, "_w==": false, "/w==\n": false, "/w==/w==": false} {
		if _, ok := Base64(text); ok != valid {
			t.Errorf("%q: valid should be %v", text, valid)
		}
	}
}
