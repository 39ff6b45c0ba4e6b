// SPDX-License-Identifier: Apache-2.0

// Command c2sp verifies a cosigned checkpoint with the transparency-dev reference library. It shares no code with
// Quorumseal, and it is not shipped.
//
// The checkpoint is read from standard input. The arguments are the verifier key of the log, followed by the
// verifier keys of the witnesses. The program prints the name, key hash, and time of each verified cosignature.
package main

import (
	"fmt"
	"io"
	"log"
	"os"

	checkpoints "github.com/transparency-dev/formats/log"
	cosignatures "github.com/transparency-dev/formats/note"
	"golang.org/x/mod/sumdb/note"
)

func main() {
	logKey := must(note.NewVerifier(os.Args[1]))
	var witnesses []note.Verifier
	for _, key := range os.Args[2:] {
		witnesses = append(witnesses, must(cosignatures.NewVerifierForCosignatureV1(key)))
	}
	_, _, signed, err := checkpoints.ParseCheckpoint(must(io.ReadAll(os.Stdin)), logKey.Name(), logKey, witnesses...)
	for _, signature := range must(signed, err).Sigs {
		if signature.Name != logKey.Name() {
			fmt.Printf("%s+%08x %d\n", signature.Name, signature.Hash, must(cosignatures.CoSigV1Timestamp(signature)).Unix())
		}
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
