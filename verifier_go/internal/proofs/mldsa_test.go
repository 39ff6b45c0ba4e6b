// SPDX-License-Identifier: Apache-2.0

package proofs

import (
	"compress/gzip"
	"crypto/ed25519"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"crypto/mldsa"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func TestWycheproofsMLDSA44VectorsGetTheirAnswers(t *testing.T) {
	file := must(os.Open("../../../tests/proofs/signatures/wycheproof_mldsa_44_verify.json.gz"))
	defer file.Close()
	var vectors struct {
		NumberOfTests int
		TestGroups    []struct {
			PublicKey string
			Tests     []struct {
				TcID                           int
				Comment, Msg, Ctx, Sig, Result string
			}
		}
	}
	if err := json.NewDecoder(must(gzip.NewReader(file))).Decode(&vectors); err != nil {
		t.Fatal(err)
	}
	tested := 0
	for _, group := range vectors.TestGroups {
		raw := must(hex.DecodeString(group.PublicKey))
		for _, v := range group.Tests {
			message, signature := must(hex.DecodeString(v.Msg)), must(hex.DecodeString(v.Sig))
			// Quorumseal's context is empty, so a signature for any other context must be rejected.
			valid := v.Result == "valid" && v.Ctx == ""
			inEnvelope := Key{MLDSA44: Digest(raw)}.signedSecond(message, slices.Concat(raw, signature))
			if signedMLDSA44(raw, message, signature) != valid || inEnvelope != valid {
				t.Errorf("vector %d (%s): valid should be %v", v.TcID, v.Comment, valid)
			}
			tested++
		}
	}
	if tested == 0 || tested != vectors.NumberOfTests {
		t.Errorf("tested %d of %d vectors", tested, vectors.NumberOfTests)
	}
}

func TestAHybridCosignatureNeedsBothKeysToSignTheSameTime(t *testing.T) {
	const origin, witness = "log.acme.example/1", "alice.acme.example"
	encode := base64.StdEncoding.EncodeToString
	root := sum([]byte("root"))
	text := origin + "\n5\n" + encode(root) + "\n"
	secret := ed25519.NewKeyFromSeed(sum([]byte("first")))
	second, forgers := must(mldsa.GenerateKey(mldsa.MLDSA44())), must(mldsa.GenerateKey(mldsa.MLDSA44()))
	raw, secondRaw := []byte(secret[32:]), second.PublicKey().Bytes()
	key := Key{Scheme: "ed25519", Public: encode(append([]byte(prefixEd25519), raw...)), MLDSA44: Digest(secondRaw)}

	line := func(name, kind string, raw []byte, content ...[]byte) string {
		hint := sum([]byte(name + "\n" + kind + string(raw)))[:4]
		return "— " + name + " " + encode(append(hint, slices.Concat(content...)...)) + "\n"
	}
	number := func(value uint64) []byte { return binary.BigEndian.AppendUint64(nil, value) }
	first := func(seconds uint64) string {
		signature := ed25519.Sign(secret, fmt.Appendf(nil, "cosignature/v1\ntime %d\n%s", seconds, text))
		return line(witness, "\x04", raw, number(seconds), signature)
	}
	mldsaLine := func(signer *mldsa.PrivateKey, seconds, size uint64) string {
		message := slices.Concat([]byte("subtree/v1\n\x00\x12"+witness), number(seconds), []byte("\x12"+origin), number(0), number(size), root)
		return line(witness, "\x06", signer.PublicKey().Bytes(), number(seconds), must(signer.Sign(nil, message, nil)))
	}
	keyLine := func(name string, raw []byte) string { return line(name, "\xffquorumseal.dev/key", raw, raw) }
	listedKey, forgersKey := keyLine(witness, secondRaw), keyLine(witness, forgers.PublicKey().Bytes())
	valid, invalid := mldsaLine(second, 100, 5), mldsaLine(second, 100, 4)

	for name, c := range map[string]struct {
		lines  []string
		wanted string
	}{
		"all three lines":                         {[]string{valid, listedKey, first(100)}, "100"},
		"a forged earlier time":                   {[]string{first(1), first(100), listedKey, valid}, "100"},
		"the forger's key comes first":            {[]string{first(100), forgersKey, listedKey, valid}, "100"},
		"only the forger's key":                   {[]string{first(100), forgersKey, mldsaLine(forgers, 100, 5)}, ""},
		"a spare ML-DSA line is dated after 9999": {[]string{first(100), listedKey, valid, mldsaLine(second, 1<<63+100, 5)}, "100"},
		"the times differ":                        {[]string{first(99), listedKey, valid}, ""},
		"no Ed25519 line":                         {[]string{listedKey, valid, invalid}, ""},
		"no key line":                             {[]string{first(100), valid, invalid}, ""},
		"no ML-DSA line":                          {[]string{first(100), listedKey}, ""},
		"a key line with another name":            {[]string{first(100), keyLine("bob", secondRaw), valid}, ""},
		"a key line of another kind":              {[]string{first(100), line(witness, "\xff", secondRaw, secondRaw), valid}, ""},
		"one ML-DSA line is invalid":              {[]string{first(100), listedKey, valid, invalid}, "error"},
		"an ML-DSA line is truncated":             {[]string{first(100), listedKey, valid, line(witness, "\x06", secondRaw, []byte{0})}, "error"},
	} {
		note := text + "\n" + line(origin, "\x01", raw, ed25519.Sign(secret, []byte(text))) + strings.Join(c.lines, "")
		times, err := must(OpenCheckpoint(note, origin, key)).Cosigned(witness, key)
		got := ""
		for _, at := range times {
			got += fmt.Sprint(at.Unix())
		}
		if err != nil {
			got += "error"
		}
		if got != c.wanted {
			t.Errorf("%s: wanted %q, got %q", name, c.wanted, got)
		}
	}
}
