// SPDX-License-Identifier: Apache-2.0

package rules

import (
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"crypto/mldsa"

	"quorumseal.dev/verifier/internal/proofs"
)

// These are the levels of key theft. Each level includes the keys of the levels before it.
const (
	stoleNothing = iota
	stoleLogKey
	stoleAllButAQuorum
	stoleEverything
)

const thiefsOrigin = "log.acme.example/1"

var (
	mark   = regexp.MustCompile(`<([tdecki])([0-9]{1,2})((?: [a-z0-9/-]{1,18}){0,6})>`)
	encode = base64.StdEncoding.EncodeToString

	overheard  = map[[2]string][]byte{} // The honest signatures that an attacker can replay, by key label and message.
	secretKeys = map[string]ed25519.PrivateKey{}
)

// thief simulates an attacker who turns a draft into signed files using stolen keys. The draft format is
// described in tests/fuzz/attacker.py.
type thief struct {
	theft     int
	overhears bool

	// If second is set, it returns the second key and signature that a label adds to a message. A label is
	// classical if it returns nil for the empty message.
	second func(label, message string) []byte
}

func (t thief) has(label string) bool {
	switch {
	case label == "log":
		return t.theft >= stoleLogKey
	case label == "rita" || label == "bob" || strings.HasSuffix(label, "/witness"):
		return t.theft >= stoleAllButAQuorum
	}
	return t.theft == stoleEverything
}

func (t thief) seal(draft string) (lines []string) {
	for line := range strings.SplitSeq(draft, "\n") {
		line = mark.ReplaceAllStringFunc(line, func(found string) string {
			args, earlier := strings.Fields(found[2:len(found)-1]), ""
			if number, _ := strconv.Atoi(args[0]); number < len(lines) {
				earlier = lines[number]
			}
			return t.fill(found[1], earlier, args[1:])
		})
		lines = append(lines, line[:min(len(line), 1<<17)])
	}
	return lines
}

func (t thief) fill(kind byte, line string, args []string) string {
	switch {
	case kind == 'd':
		return proofs.Digest([]byte(line))
	case kind == 'e':
		return t.envelope(line, args)
	case kind == 'c' && len(args) > 0:
		if seconds, err := strconv.ParseUint(args[0], 10, 64); err == nil {
			note := strings.ReplaceAll(t.checkpoint(line, seconds, args[1:]), "\n", `\n`)
			return fmt.Sprintf(`[{"checkpoint":"%s","inclusion":["%064d"],"index":0}]`, note, 0)
		}
	case kind == 'k' && len(args) == 1 && t.signSecond(args[0], "") != nil:
		digest := proofs.Digest(secondSecretOf(args[0]).PublicKey().Bytes())
		return fmt.Sprintf(`{"mldsa44":"%s","public":"%s","scheme":"ed25519"}`, digest, keyOf(args[0]).Public)
	case kind == 'k' && len(args) == 1:
		return fmt.Sprintf(`{"public":"%s","scheme":"ed25519"}`, keyOf(args[0]).Public)
	case kind == 'i' && len(args) == 1:
		return keyOf(args[0]).ID()
	}
	return line
}

func (t thief) envelope(payload string, labels []string) string {
	message := string(envelope{payload: []byte(payload)}.message())
	var signatures []string
	for _, label := range labels {
		second := ""
		if signature := t.signSecond(label, message); signature != nil {
			second = `"mldsa44":"` + encode(signature) + `",`
		}
		signatures = append(signatures, fmt.Sprintf(`{"keyid":"%s",%s"sig":"%s"}`, keyOf(label).ID(), second, encode(t.sign(label, message))))
	}
	slices.Sort(signatures)
	return fmt.Sprintf(`{"payload":"%s","payloadType":"%s","signatures":[%s]}`,
		encode([]byte(payload)), payloadType, strings.Join(signatures, ","))
}

// checkpoint returns a signed checkpoint of a tree with two leaves: the given entry, and a hash of all zeros.
func (t thief) checkpoint(entry string, seconds uint64, witnesses []string) string {
	root := hashOf("\x01" + string(hashOf("\x00"+entry)) + string(make([]byte, 32)))
	text := thiefsOrigin + "\n2\n" + encode(root) + "\n"
	note := text + "\n" + t.noteLine(thiefsOrigin, "log", "\x01", nil, text)
	for _, name := range witnesses {
		message := fmt.Sprintf("cosignature/v1\ntime %d\n%s", seconds, text)
		note += t.noteLine("acme.example/"+name, name+"/witness", "\x04", binary.BigEndian.AppendUint64(nil, seconds), message)
		note += t.secondLines(name, seconds, root)
	}
	return note
}

// secondLines returns a hybrid witness's key line and ML-DSA line.
func (t thief) secondLines(witness string, seconds uint64, root []byte) string {
	name, time := "acme.example/"+witness, string(binary.BigEndian.AppendUint64(nil, seconds))
	message := fmt.Sprintf("subtree/v1\n\x00%c%s%s%c%s%s\x02%s",
		len(name), name, time, len(thiefsOrigin), thiefsOrigin, make([]byte, 15), root)
	second := string(t.signSecond(witness+"/witness", message))
	if second == "" {
		return ""
	}
	key, signature := second[:mldsa.MLDSA44PublicKeySize], second[mldsa.MLDSA44PublicKeySize:]
	line := func(kind, content string) string {
		return "— " + name + " " + encode(append(hashOf(name + "\n" + kind + key)[:4], content...)) + "\n"
	}
	return line("\xffquorumseal.dev/key", key) + line("\x06", time+signature)
}

func (t thief) signSecond(label, message string) []byte {
	if t.second == nil {
		return nil
	}
	return t.second(label, message)
}

func secondSecretOf(label string) *mldsa.PrivateKey {
	return must(mldsa.NewPrivateKey(mldsa.MLDSA44(), hashOf("second "+label)))
}

func (t thief) noteLine(name, label, kind string, time []byte, message string) string {
	hint := hashOf(name + "\n" + kind + string(secretOf(label)[32:]))[:4]
	return "— " + name + " " + encode(slices.Concat(hint, time, t.sign(label, message))) + "\n"
}

func (t thief) sign(label, message string) []byte {
	if signature, found := overheard[[2]string{label, message}]; found {
		return signature
	}
	if !t.has(label) {
		label = "mallory"
	}
	signature := ed25519.Sign(secretOf(label), []byte(message))
	if t.overhears {
		overheard[[2]string{label, message}] = signature
	}
	return signature
}

func secretOf(label string) ed25519.PrivateKey {
	if secretKeys[label] == nil {
		secretKeys[label] = ed25519.NewKeyFromSeed(hashOf(label))
	}
	return secretKeys[label]
}

func keyOf(label string) proofs.Key {
	const prefix = "\x30\x2a\x30\x05\x06\x03\x2b\x65\x70\x03\x21\x00"
	return proofs.Key{Scheme: "ed25519", Public: encode(append([]byte(prefix), secretOf(label)[32:]...))}
}

func hashOf(text string) []byte {
	hash := sha256.Sum256([]byte(text))
	return hash[:]
}
