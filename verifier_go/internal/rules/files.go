// SPDX-License-Identifier: Apache-2.0

package rules

import (
	"regexp"
	"slices"
	"strings"

	"quorumseal.dev/verifier/internal/display"
)

// File is a local file that the consumer wants to verify.
type File struct {
	Path        string // The path, separated by slashes. If InDirectory is true, it is relative to that directory.
	Hash        string // The SHA-256 hash, in hexadecimal.
	InDirectory bool   // Whether the file was found in a directory that the consumer specified.
}

// RenamedFile describes a file that was approved under a different name.
type RenamedFile struct{ Path, ApprovedAs string }

var (
	unfinishedMark = regexp.MustCompile(`\.(crdownload|download|part|partial|tmp)$`)
	copyMark       = regexp.MustCompile(` ?\([0-9]{1,3}\)(\.|$)`)
)

// WithoutBrowserMarks removes the suffixes that browsers add to downloads, such as " (1)" and ".part". Rule A
// uses one pattern with a lookahead. Go's regular expressions have no lookahead, so this function uses two.
func WithoutBrowserMarks(path string) string {
	return copyMark.ReplaceAllString(unfinishedMark.ReplaceAllString(path, ""), "$1")
}

func baseName(path string) string { return path[strings.LastIndex(path, "/")+1:] }

// matchFiles checks that every file is an approved artifact, and that a directory has all artifacts (rule A).
// It returns the approved name of each file.
func matchFiles(files []File, all []subject, renamed bool) (names []string, renamedFiles []RenamedFile, err error) {
	if len(files) == 0 {
		return nil, nil, newError("artifact.missing")
	}
	artifacts := slices.DeleteFunc(slices.Clone(all), func(a subject) bool { return a.uri != "" })
	found := map[string]bool{}
	for _, file := range files {
		artifact, err := file.artifact(artifacts, renamed)
		if err != nil {
			return nil, nil, err
		}
		if file.matchByName(artifacts) == nil {
			renamedFiles = append(renamedFiles, RenamedFile{file.Path, artifact.name})
		}
		names = append(names, artifact.name)
		found[artifact.name] = true
	}
	if slices.ContainsFunc(files, func(f File) bool { return f.InDirectory }) {
		for _, artifact := range artifacts {
			if !found[artifact.name] {
				return nil, nil, errorf("artifact.missing", "%s is missing", display.Untrusted(artifact.name))
			}
		}
	}
	return names, renamedFiles, nil
}

// artifact returns the approved artifact that the file matches.
func (f File) artifact(artifacts []subject, renamed bool) (subject, error) {
	if named := f.matchByName(artifacts); named != nil {
		if named.hash != f.Hash {
			return subject{}, errorf("artifact.other", "the SHA-256 hash of %s is %.16s…, but the approved hash is %.16s…", display.Untrusted(f.Path), f.Hash, named.hash)
		}
		return *named, nil
	}
	same := first(artifacts, func(a subject) bool { return a.hash == f.Hash })
	if same == nil && f.InDirectory {
		return subject{}, errorWithCause("artifact.other", "extra", "%s is not part of the release", display.Untrusted(f.Path))
	}
	if same == nil {
		return subject{}, errorf("artifact.other", "%s is not part of the release", display.Untrusted(f.Path))
	}
	if !renamed {
		return subject{}, errorf("artifact.renamed", "%s was approved as %s", display.Untrusted(f.Path), display.Untrusted(same.name))
	}
	return *same, nil
}

// matchByName returns the artifact whose name matches the file's path, or nil if there is none.
func (f File) matchByName(artifacts []subject) *subject {
	if f.InDirectory {
		return first(artifacts, func(a subject) bool { return a.name == f.Path })
	}
	for _, path := range []string{f.Path, WithoutBrowserMarks(f.Path)} {
		for end, more := path, true; more; _, end, more = strings.Cut(end, "/") {
			if named := first(artifacts, func(a subject) bool { return a.name == end }); named != nil {
				return named
			}
		}
		sameBaseName := slices.DeleteFunc(slices.Clone(artifacts), func(a subject) bool { return baseName(a.name) != baseName(path) })
		if len(sameBaseName) == 1 {
			return &sameBaseName[0]
		}
	}
	return nil
}

// first returns the first item that fits, or nil if there is none.
func first[T any](items []T, fits func(T) bool) *T {
	if i := slices.IndexFunc(items, fits); i >= 0 {
		return &items[i]
	}
	return nil
}
