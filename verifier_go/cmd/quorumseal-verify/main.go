// SPDX-License-Identifier: Apache-2.0

// Quorumseal-verify says whether a quorum approved exactly these files.
package main

import (
	"os"
	"time"

	"quorumseal.dev/verifier/internal/command"
)

func main() {
	os.Exit(command.Run(os.Args[1:], time.Now(), os.Stdout, os.Stderr))
}
