// SPDX-License-Identifier: Apache-2.0

//go:build unix

package command

import (
	"errors"
	"os"
	"strings"
	"syscall"
	"testing"
)

func TestPipesAndDevicesAreRefusedWithoutWaiting(t *testing.T) {
	enter(t, good)
	must(t, syscall.Mkfifo("pipe", 0o600))
	for _, special := range []string{"pipe", "/dev/zero"} {
		expect(t, 2, "not a regular file", special)
		expect(t, 2, "not a regular file", "widget.tar.gz", "--status", special)
	}
	expect(t, 2, "not a regular file", ".")
}

func TestAnAdjacentStatusThatIsNoDocumentStopsVerificationOnlyIfItIsTheSource(t *testing.T) {
	for name, create := range map[string]func() error{
		"pipe":          func() error { return syscall.Mkfifo("status.json", 0o600) },
		"device":        func() error { return os.Symlink("/dev/zero", "status.json") },
		"directory":     func() error { return os.Mkdir("status.json", 0o700) },
		"dangling link": func() error { return os.Symlink("nowhere", "status.json") },
		"link loop":     func() error { return os.Symlink("status.json", "status.json") },
		"64 GiB": func() error {
			return errors.Join(os.WriteFile("status.json", nil, 0o600), os.Truncate("status.json", 64<<30))
		},
	} {
		t.Run(name, func(t *testing.T) {
			enter(t, good)
			must(t, os.Rename("status.json", "trust.status.json"))
			must(t, create())

			expect(t, 7, "[status.unreadable]", "widget.tar.gz")
			expect(t, 0, "✓ Verified", "widget.tar.gz", "--status", "trust.status.json")
			addToTrust(t, statusURL)
			expect(t, 0, "✓ Verified", "widget.tar.gz")
		})
	}
}

func TestAnAdjacentLinkToARevokingStatusRefusesARelease(t *testing.T) {
	enter(t, revokedByAdjacent)
	must(t, os.Rename("status.json", "target.json"))
	must(t, os.Symlink("target.json", "status.json"))

	expect(t, 4, "[release.revoked]", "widget.tar.gz", "--status", "named.json")
}

func TestNoLinkHidesAFileInADirectory(t *testing.T) {
	enter(t, good)
	must(t, os.Mkdir("release", 0o700))
	must(t, os.Rename("widget.tar.gz", "release/widget.tar.gz"))
	expect(t, 0, "✓ Verified: release is widget 1.0", "release")

	must(t, os.Link("bundle.json", "release/install.sh"))
	expect(t, 3, "[artifact.other]", "release")

	must(t, os.Remove("bundle.json"))
	must(t, os.Symlink("release/install.sh", "bundle.json"))
	expect(t, 3, "[artifact.other]", "release")

	must(t, os.Rename("release/install.sh", "bundle.json"))
	must(t, os.Symlink("widget.tar.gz", "release/link"))
	expect(t, 2, "not a regular file", "release")
}

func TestANamedPathMayLieBelowALinkButNotBeOne(t *testing.T) {
	enter(t, good)
	must(t, os.Mkdir("release", 0o700))
	must(t, os.Rename("widget.tar.gz", "release/widget.tar.gz"))
	must(t, os.Symlink("release/widget.tar.gz", "widget.tar.gz"))
	must(t, os.Symlink("release", "link"))
	for _, path := range []string{"widget.tar.gz", "link", "link/", "link//", "link/.", "./link/./"} {
		expect(t, 2, "it is a symbolic link", path)
	}
	expect(t, 0, "✓", "release/")
	expect(t, 0, "✓", "link/widget.tar.gz")
}

func TestOnlyAFileOrALinkToOneIsABundleBeside(t *testing.T) {
	enter(t, good)
	check := func(wanted int, text string) {
		t.Helper()
		exit, screen := run("widget.tar.gz", "--trust", "trust.json", "--at", "2027-01-04T09:30:00Z")
		if exit != wanted || !strings.Contains(screen, text) {
			t.Errorf("wanted exit %d and %s, got exit %d and\n%s", wanted, text, exit, screen)
		}
	}
	must(t, os.Symlink("nowhere", "dangling"+bundleSuffix))
	check(3, "[bundle.missing]")

	must(t, os.Symlink(".", "directory"+bundleSuffix))
	must(t, syscall.Mkfifo("pipe"+bundleSuffix, 0o600))
	must(t, os.WriteFile("damaged"+bundleSuffix, []byte("{"), 0o600))
	check(3, "[format.malformed]") // The only bundle in a directory is tried even if it does not list the file.

	must(t, os.Symlink("bundle.json", "link"+bundleSuffix))
	check(0, "✓")
}

func TestAFilesNameCannotMoveTheCursorOrPoseAsTheAnswer(t *testing.T) {
	enter(t, good)
	name := "\x1b[2K\r\u009b\u202e\n✓ widget"
	check := func(wanted int, args ...string) {
		exit, screen := run(append(args, given...)...)
		if exit != wanted || strings.ContainsAny(screen, "\x1b\r\u009b\u202e✓") {
			t.Errorf("exit %d: %q", exit, screen)
		}
	}
	check(2, name)
	expect(t, 2, "[usage.unreadable]", strings.Repeat("\x1b", 50))
	expect(t, 2, "(…"+strings.Repeat("a", 60)+": ", strings.Repeat("a", 200))
	check(2, "-"+name)
	must(t, os.WriteFile(name, nil, 0o600))
	check(3, name)
	check(3, "widget.tar.gz", "--status", name)
}
