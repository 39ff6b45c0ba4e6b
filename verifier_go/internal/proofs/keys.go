// SPDX-License-Identifier: Apache-2.0

// Package proofs checks the signatures, checkpoints and inclusion proofs of section 5. It knows no rule.
package proofs

import (
	"bytes"
	"crypto/ecdh"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"math/big"
	"reflect"
	"strings"
	"sync"

	"filippo.io/edwards25519"
)

const (
	schemeEd25519            = "ed25519"
	schemeP256               = "ecdsa-p256-sha256"
	schemeSecurityKeyEd25519 = "security-key-ed25519"
	schemeSecurityKeyP256    = "security-key-ecdsa-p256-sha256"
	schemePasskey            = "passkey-ecdsa-p256-sha256"

	prefixEd25519 = "\x30\x2a\x30\x05\x06\x03\x2b\x65\x70\x03\x21\x00"
	prefixP256    = "\x30\x59\x30\x13\x06\x07\x2a\x86\x48\xce\x3d\x02\x01" +
		"\x06\x08\x2a\x86\x48\xce\x3d\x03\x01\x07\x03\x42\x00"
)

// Digest returns `sha256:` and the hash of the data.
func Digest(data []byte) string {
	hash := sha256.Sum256(data)
	return "sha256:" + hex.EncodeToString(hash[:])
}

// Base64 decodes the one spelling that the format allows.
func Base64(text string) ([]byte, bool) {
	data, err := base64.StdEncoding.Strict().DecodeString(text)
	// Even Go's strict decoder skips line ends.
	return data, err == nil && !strings.ContainsAny(text, "\r\n")
}

// Key is a key as it is listed. It may be nonsense: then it has signed nothing.
type Key struct {
	Scheme, Public string
	Application    *string
}

// ID returns the digest by which envelopes and policies name the key.
func (k Key) ID() string { return Digest([]byte(k.Public)) }

// Equal says whether all three fields are the same.
func (k Key) Equal(other Key) bool { return reflect.DeepEqual(k, other) }

// IsPasskey tells a key that signs whatever a web page shows it from a signer's own.
func (k Key) IsPasskey() bool { return k.Scheme == schemePasskey }

// Signed says whether the signature is valid for the message under this key.
func (k Key) Signed(message, signature []byte) bool {
	if k.Application == nil {
		switch k.Scheme {
		case schemeEd25519:
			return k.signedEd25519(message, signature)
		case schemeP256:
			return k.signedP256(message, signature)
		}
		return false
	}
	switch k.Scheme {
	case schemeSecurityKeyEd25519:
		return securityKeySigned(*k.Application, "sk-ssh-ed25519@openssh.com", k.signedEd25519, message, signature)
	case schemeSecurityKeyP256:
		return securityKeySigned(*k.Application, "sk-ecdsa-sha2-nistp256@openssh.com", k.signedP256Strings, message, signature)
	case schemePasskey:
		return passkeySigned(*k.Application, k.signedP256Strings, message, signature)
	}
	return false
}

// bare returns what follows the curve's prefix, or nil.
func (k Key) bare(prefix string) []byte {
	info, decoded := Base64(k.Public)
	bare, found := bytes.CutPrefix(info, []byte(prefix))
	if !decoded || !found {
		return nil
	}
	return bare
}

// signedEd25519 adds two conditions to Go's, which are: S is below L, and R's bytes are those of [S]B − [k]A.
func (k Key) signedEd25519(message, signature []byte) bool {
	bare := k.bare(prefixEd25519)
	return hasPrimeOrder(bare) &&
		!bytes.HasPrefix(signature, edwards25519.NewIdentityPoint().Bytes()) &&
		ed25519.Verify(bare, message, signature)
}

// ofPrimeOrder has the keys that passed. The check costs as much as a signature's, and one key may sign thousands
// of the statements in a status file.
var ofPrimeOrder sync.Map

// hasPrimeOrder keeps one secret from standing behind several keys, and anybody from signing without one.
func hasPrimeOrder(encoded []byte) bool {
	if _, passed := ofPrimeOrder.Load(string(encoded)); passed {
		return true
	}
	point, err := new(edwards25519.Point).SetBytes(encoded)
	if err != nil || !bytes.Equal(point.Bytes(), encoded) || point.Equal(edwards25519.NewIdentityPoint()) == 1 {
		return false
	}
	// L is no scalar, but L − 1 is: [L]A is neutral exactly if [L − 1]A is −A.
	one, _ := edwards25519.NewScalar().SetCanonicalBytes([]byte{0: 1, 31: 0})
	product := new(edwards25519.Point).ScalarMult(edwards25519.NewScalar().Negate(one), point)
	if product.Equal(new(edwards25519.Point).Negate(point)) != 1 {
		return false
	}
	ofPrimeOrder.Store(string(encoded), nil)
	return true
}

func (k Key) signedP256(message, der []byte) bool {
	bare := k.bare(prefixP256)
	if _, err := ecdh.P256().NewPublicKey(bare); err != nil { // uncompressed, and on the curve
		return false
	}
	x, y := new(big.Int).SetBytes(bare[1:33]), new(big.Int).SetBytes(bare[33:])
	hash := sha256.Sum256(message)
	return ecdsa.VerifyASN1(&ecdsa.PublicKey{Curve: elliptic.P256(), X: x, Y: y}, hash[:], der)
}

// signedP256Strings takes OpenSSH's two strings. Put into DER unchanged, they are held to DER's one spelling.
func (k Key) signedP256Strings(message, signature []byte) bool {
	const sequence, integer, longest = 0x30, 0x02, 33
	in := wire{rest: signature}
	r, s := in.string(), in.string()
	tagged := func(tag byte, content []byte) []byte { return append([]byte{tag, byte(len(content))}, content...) }
	return in.ended() && len(r) <= longest && len(s) <= longest &&
		k.signedP256(message, tagged(sequence, append(tagged(integer, r), tagged(integer, s)...)))
}
