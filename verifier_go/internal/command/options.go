// SPDX-License-Identifier: Apache-2.0

package command

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"time"

	"quorumseal.dev/verifier/internal/display"
	"quorumseal.dev/verifier/internal/rules"
)

// programVersion is shown in the help. There is no option that prints only the version, because only a
// successful verification may exit with 0.
const programVersion = "1.0.0rc14"

const help = "quorumseal-verify " + programVersion + `

Verify that files belong to a release that a quorum approved. Use the files
only if the exit code is 0.

quorumseal-verify PATH... --trust FILE [OPTION...]

  PATH                 a file, or a directory that contains the whole release
  --trust FILE         the trust file that you got from the vendor
  --product NAME       accept only this product (default: any product)
  --version VERSION    accept only this version (default: any version)
  --bundle FILE        the bundle (default: a *.quorumseal.json next to PATH)
  --status FILE        the status file (default: status.json next to PATH)
  --renamed            accept files and bundles that you renamed
  --allow-break-glass  accept a release with only emergency approval
  --offline            do not require a status file just because the trust file
                       has a status_url
  --at TIME            verify as of this time, such as 2026-11-20T14:07:00Z
  --json               print the result as one JSON object

Exit codes: 0 verified; 1 internal error; 2 usage error or unreadable file;
3 verification failed; 4 revoked, on hold, or expired; 6 emergency approval
only; 7 cannot be determined now.
`

type options struct {
	paths                                         []string
	trust, bundle, status, product, version, at   string
	renamed, allowBreakGlass, offline, json, help bool
}

func usageError(detail string, values ...any) error {
	return &rules.Error{Code: "usage.arguments", Detail: fmt.Sprintf(detail, values...)}
}

// parse parses the command-line arguments (section 6). It continues after an error, because a later --json
// determines how the error is reported.
func parse(args []string) (o options, err error) {
	values := map[string]*string{
		"--trust": &o.trust, "--bundle": &o.bundle, "--status": &o.status,
		"--product": &o.product, "--version": &o.version, "--at": &o.at,
	}
	switches := map[string]*bool{
		"--renamed": &o.renamed, "--allow-break-glass": &o.allowBreakGlass, "--offline": &o.offline,
		"--json": &o.json, "--help": &o.help, "-h": &o.help,
	}
	for len(args) > 0 {
		arg := args[0]
		args = args[1:]
		name, value, joined := strings.Cut(arg, "=")
		// If a downloaded file is named --renamed, a shell wildcard would turn the name into that option.
		if _, statErr := os.Lstat(arg); statErr == nil && strings.HasPrefix(arg, "-") {
			err = &rules.Error{Code: "usage.ambiguous", Detail: display.Untrusted(arg)}
		}
		switch {
		case arg == "--":
			o.paths, args = append(o.paths, args...), nil
		case !strings.HasPrefix(arg, "-"):
			o.paths = append(o.paths, arg)
		case switches[arg] != nil:
			if *switches[arg] {
				err = usageError("%s was specified twice", arg)
			}
			*switches[arg] = true
		case values[name] == nil:
			err = usageError("unknown option %s", display.Untrusted(arg))
		default:
			if !joined && len(args) > 0 && !strings.HasPrefix(args[0], "--") {
				value, args = args[0], args[1:]
			}
			// Empty values are rejected, so that an unset variable in a script cannot disable a check.
			if value == "" || *values[name] != "" {
				err = usageError("%s requires exactly one non-empty value", name)
			}
			*values[name] = value
		}
	}
	if err == nil && len(o.paths) == 0 {
		err = usageError("specify a file or directory, and --trust")
	}
	if err == nil && o.trust == "" {
		err = &rules.Error{Code: "usage.trust"}
	}
	return o, err
}

// rfc3339 rejects invalid times that time.Parse accepts: a one-digit hour, a decimal comma, and an offset of
// 24 hours or 60 minutes.
var rfc3339 = regexp.MustCompile(`(?i)^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$`)

// verificationTime returns the time given with --at, or else the current time.
func (o options) verificationTime(now time.Time) (time.Time, error) {
	if o.at == "" {
		return now, nil
	}
	at, err := time.Parse(time.RFC3339, strings.ToUpper(o.at))
	if err != nil || !rfc3339.MatchString(o.at) {
		return time.Time{}, usageError("--at requires a time such as 2026-11-20T14:07:00Z")
	}
	return at, nil
}
