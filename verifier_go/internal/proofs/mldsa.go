// SPDX-License-Identifier: Apache-2.0

package proofs

import "crypto/mldsa"

// SecondSignatureBytes is the length of an envelope's mldsa44 field: a second key, followed by its signature.
const SecondSignatureBytes = mldsa.MLDSA44PublicKeySize + mldsa.MLDSA44SignatureSize

// signedSecond reports whether second contains the key's second key, and that key's signature of the message. A
// policy lists only the digest of a second key. Without the comparison, a forger could bring a key of their own.
func (k Key) signedSecond(message, second []byte) bool {
	if len(second) != SecondSignatureBytes {
		return false
	}
	raw, signature := second[:mldsa.MLDSA44PublicKeySize], second[mldsa.MLDSA44PublicKeySize:]
	return Digest(raw) == k.MLDSA44 && signedMLDSA44(raw, message, signature)
}

// signedMLDSA44 verifies a pure ML-DSA-44 signature with an empty context (FIPS 204).
func signedMLDSA44(raw, message, signature []byte) bool {
	key, err := mldsa.NewPublicKey(mldsa.MLDSA44(), raw)
	return err == nil && mldsa.Verify(key, message, signature, nil) == nil
}
