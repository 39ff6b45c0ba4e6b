// SPDX-License-Identifier: Apache-2.0

package command

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"time"

	"quorumseal.dev/verifier/internal/rules"
	"quorumseal.dev/verifier/internal/shown"
)

// programVersion stands in the help. No option prints it alone, since only a verified file may end in 0.
const programVersion = "1.0.0rc1"

const help = "quorumseal-verify " + programVersion + `

Says whether a quorum approved exactly these files. Only exit code 0 means yes.

quorumseal-verify PATH... --trust FILE [OPTION...]

  PATH                 a file, or a directory that holds a whole release
  --trust FILE         the trust file of the organisation that should sign it
  --product NAME       the product that you expect; otherwise any will do
  --version VERSION    the version that you expect; otherwise any will do
  --bundle FILE        the bundle; otherwise a *.quorumseal.json beside PATH
  --status FILE        the status file; otherwise status.json beside PATH
  --renamed            accept files, and a bundle, under other names
  --allow-break-glass  accept an emergency release that is not ratified yet
  --offline            do without a status for which the trust file only has
                       an address
  --at TIME            judge as of this time, such as 2026-11-20T14:07:00Z
  --json               answer with one JSON object

Exit codes: 0 verified, 1 defect, 2 usage, 3 refused, 4 revoked, held or
lapsed, 6 break-glass, 7 cannot tell now
`

type options struct {
	paths                                         []string
	trust, bundle, status, product, version, at   string
	renamed, allowBreakGlass, offline, json, help bool
}

func misuse(fact string, values ...any) error {
	return &rules.Refusal{Code: "usage.arguments", Fact: fmt.Sprintf(fact, values...)}
}

// parse reads the words of section 6. It reads on after a fault, since a later --json says how to report it.
func parse(words []string) (o options, err error) {
	values := map[string]*string{
		"--trust": &o.trust, "--bundle": &o.bundle, "--status": &o.status,
		"--product": &o.product, "--version": &o.version, "--at": &o.at,
	}
	switches := map[string]*bool{
		"--renamed": &o.renamed, "--allow-break-glass": &o.allowBreakGlass, "--offline": &o.offline,
		"--json": &o.json, "--help": &o.help, "-h": &o.help,
	}
	if len(words) > 0 && words[0] == "verify" {
		words = words[1:]
	}
	for len(words) > 0 {
		word := words[0]
		words = words[1:]
		name, value, joined := strings.Cut(word, "=")
		// A shell's * would turn a download that is called --renamed into that option.
		if _, absent := os.Lstat(word); absent == nil && strings.HasPrefix(word, "-") {
			err = &rules.Refusal{Code: "usage.ambiguous", Fact: shown.Foreign(word)}
		}
		switch {
		case word == "--":
			o.paths, words = append(o.paths, words...), nil
		case !strings.HasPrefix(word, "-"):
			o.paths = append(o.paths, word)
		case switches[word] != nil:
			if *switches[word] {
				err = misuse("%s is given twice", word)
			}
			*switches[word] = true
		case values[name] == nil:
			err = misuse("there is no option %s", shown.Foreign(word))
		default:
			if !joined && len(words) > 0 && !strings.HasPrefix(words[0], "--") {
				value, words = words[0], words[1:]
			}
			// An unset variable in a script must not turn a check off.
			if value == "" || *values[name] != "" {
				err = misuse("%s takes one value, which is not empty", name)
			}
			*values[name] = value
		}
	}
	if err == nil && len(o.paths) == 0 {
		err = misuse("it takes a file or directory, and --trust")
	}
	if err == nil && o.trust == "" {
		err = &rules.Refusal{Code: "usage.trust"}
	}
	return o, err
}

// rfc3339 refuses what time.Parse lets pass: an hour of one digit, a comma, an offset of 24 hours or 60 minutes.
var rfc3339 = regexp.MustCompile(`(?i)^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$`)

// instant returns the time of --at, or else the clock's.
func (o options) instant(clock time.Time) (time.Time, error) {
	if o.at == "" {
		return clock, nil
	}
	at, err := time.Parse(time.RFC3339, strings.ToUpper(o.at))
	if err != nil || !rfc3339.MatchString(o.at) {
		return time.Time{}, misuse("--at takes a time such as 2026-11-20T14:07:00Z")
	}
	return at, nil
}
