// SPDX-License-Identifier: Apache-2.0

// Quorumseal-verify checks that files belong to a release that a quorum approved.
package main

import (
	"os"
	"time"

	"quorumseal.dev/verifier/internal/command"
)

func main() {
	os.Exit(command.Run(os.Args[1:], time.Now(), os.Stdout, os.Stderr))
}
