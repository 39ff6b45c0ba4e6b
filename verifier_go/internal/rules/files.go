// SPDX-License-Identifier: Apache-2.0

package rules

import (
	"regexp"
	"slices"
	"strings"

	"quorumseal.dev/verifier/internal/shown"
)

// File is one of the consumer's files.
type File struct {
	Path     string // with `/` between its parts; within the directory, if it is in one that the consumer names
	Hash     string
	InDirectory bool
}

// Renaming is a file that was approved under another name.
type Renaming struct{ Path, ApprovedAs string }

var (
	unfinishedMark = regexp.MustCompile(`\.(crdownload|download|part|partial|tmp)$`)
	copyMark       = regexp.MustCompile(` ?\([0-9]{1,3}\)(\.|$)`)
)

// WithoutBrowserMarks takes from a path what a browser adds to a download. Go's patterns cannot look ahead, so
// it takes two to do what the one of rule A does.
func WithoutBrowserMarks(path string) string {
	return copyMark.ReplaceAllString(unfinishedMark.ReplaceAllString(path, ""), "$1")
}

func lastPart(path string) string { return path[strings.LastIndex(path, "/")+1:] }

// matchFiles applies A.
func matchFiles(files []File, all []subject, renamed bool) (renamings []Renaming, err error) {
	if len(files) == 0 {
		return nil, refuse("artifact.missing")
	}
	artifacts := slices.DeleteFunc(slices.Clone(all), func(a subject) bool { return a.uri != "" })
	found := map[string]bool{}
	for _, file := range files {
		artifact, err := file.artifact(artifacts, renamed)
		if err != nil {
			return nil, err
		}
		if file.calledLike(artifacts) == nil {
			renamings = append(renamings, Renaming{file.Path, artifact.name})
		}
		found[artifact.name] = true
	}
	if slices.ContainsFunc(files, func(f File) bool { return f.InDirectory }) {
		for _, artifact := range artifacts {
			if !found[artifact.name] {
				return nil, refusef("artifact.missing", "%s is missing", shown.Foreign(artifact.name))
			}
		}
	}
	return renamings, nil
}

// artifact returns the artifact that the file is.
func (f File) artifact(artifacts []subject, renamed bool) (subject, error) {
	if called := f.calledLike(artifacts); called != nil {
		if called.hash != f.Hash {
			return subject{}, refusef("artifact.other", "%s has sha256:%.16s…, but sha256:%.16s… was approved", shown.Foreign(f.Path), f.Hash, called.hash)
		}
		return *called, nil
	}
	same := first(artifacts, func(a subject) bool { return a.hash == f.Hash })
	if same == nil && f.InDirectory {
		return subject{}, refuseFor("artifact.other", "extra", "%s is not part of the release", shown.Foreign(f.Path))
	}
	if same == nil {
		return subject{}, refusef("artifact.other", "%s is not part of the release", shown.Foreign(f.Path))
	}
	if !renamed {
		return subject{}, refusef("artifact.renamed", "%s was approved as %s", shown.Foreign(f.Path), shown.Foreign(same.name))
	}
	return *same, nil
}

func (f File) calledLike(artifacts []subject) *subject {
	if f.InDirectory {
		return first(artifacts, func(a subject) bool { return a.name == f.Path })
	}
	for _, path := range []string{f.Path, WithoutBrowserMarks(f.Path)} {
		for end, more := path, true; more; _, end, more = strings.Cut(end, "/") {
			if called := first(artifacts, func(a subject) bool { return a.name == end }); called != nil {
				return called
			}
		}
		alike := slices.DeleteFunc(slices.Clone(artifacts), func(a subject) bool { return lastPart(a.name) != lastPart(path) })
		if len(alike) == 1 {
			return &alike[0]
		}
	}
	return nil
}

func first(artifacts []subject, fits func(subject) bool) *subject {
	if i := slices.IndexFunc(artifacts, fits); i >= 0 {
		return &artifacts[i]
	}
	return nil
}
