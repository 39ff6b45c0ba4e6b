// SPDX-License-Identifier: Apache-2.0

package proofs

import (
	"strings"
	"testing"
)

func TestClientDataIsReadAsStrictJSONInAnySpelling(t *testing.T) {
	members := strings.NewReplacer("TYPE", `"type":"webauthn.get"`, "CHALLENGE", `"challenge":"ZGF0YQ"`, "ORIGIN", `"origin":"https://acme.example"`)
	for client, valid := range map[string]bool{
		`{TYPE,CHALLENGE,ORIGIN}`: true,
		` { ORIGIN, "crossOrigin" : false, "other": {"topOrigin": 1}, CHALLENGE, TYPE } `:           true,
		`{TYPE,CHALLENGE,"origin":"https:\/\/acme.example","androidPackageName":"com.example.app"}`: true,

		`{TYPE,CHALLENGE,ORIGIN,"crossOrigin":true}`:    false,
		`{TYPE,CHALLENGE,ORIGIN,"crossOrigin":"false"}`: false,
		`{TYPE,CHALLENGE,ORIGIN,"crossOrigin":null}`:    false,
		`{TYPE,CHALLENGE,ORIGIN,"topOrigin":null}`:      false,
		`{TYPE,CHALLENGE,ORIGIN,"top\u004frigin":""}`:   false,
		`{TYPE,CHALLENGE,ORIGIN,"ch\u0061llenge":"AA"}`: false,
		`{TYPE,CHALLENGE,ORIGIN}{}`:                     false,
		`{TYPE,"challenge":"ZGF0YQ==",ORIGIN}`:          false,
		`{"type":"webauthn.create",CHALLENGE,ORIGIN}`:   false,
		`{TYPE,CHALLENGE,"other":{ORIGIN}}`:             false,
		`[{TYPE,CHALLENGE,ORIGIN}]`:                     false,
	} {
		if matchesClientData([]byte(members.Replace(client)), "https://acme.example", []byte("data")) != valid {
			t.Errorf("%s: valid should be %v", client, valid)
		}
	}
}
