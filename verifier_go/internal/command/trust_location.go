// SPDX-License-Identifier: Apache-2.0

package command

import (
	"os"
	"path"
	"path/filepath"

	"quorumseal.dev/verifier/internal/rules"
)

const trustWithDownload = "! The trust file is stored with the download. If it came with the download, this result proves nothing. " +
	"Get the trust file separately, and keep it in another directory."

// isTrustWithDownload reports whether the trust file is inside a verified directory, or beside a verified file,
// its bundle, or the top of its release path. A mirror that supplies the trust file can make any file pass.
func (in *invocation) isTrustWithDownload(release *rules.Release) bool {
	downloads := in.downloadDirectories(release)
	// If the trust file is a symbolic link, a mirror could have supplied either the link or its target.
	for _, location := range []string{realDirectory(in.trust), filepath.Dir(realPath(in.trust))} {
		if isAmong(location, downloads) || isInside(location, in.paths) {
			return true
		}
	}
	return false
}

// downloadDirectories returns the directories of the bundle and each specified file, and the top of each release path.
func (in *invocation) downloadDirectories(release *rules.Release) []string {
	directories := []string{in.parentDirectory()}
	if in.bundle != "" {
		directories = []string{realDirectory(in.bundle)}
	}
	for i, file := range in.input.Files {
		if file.InDirectory {
			continue
		}
		directory := realDirectory(file.Path)
		directories = append(directories, directory)
		for _, spelling := range []string{filepath.Dir(fromWorkingDirectory(file.Path)), directory} {
			if top, found := releaseTop(spelling, release.ApprovedNames[i]); found {
				directories = append(directories, top)
			}
		}
	}
	return directories
}

// releaseTop returns where a release path starts: /a for a file in /a/bin that was approved as bin/x.
func releaseTop(directory, approvedName string) (top string, found bool) {
	for rest := path.Dir(approvedName); rest != path.Dir(rest); rest = path.Dir(rest) {
		if filepath.Base(directory) != path.Base(rest) {
			return "", false
		}
		directory = filepath.Dir(directory)
	}
	return directory, true
}

func isInside(directory string, others []string) bool {
	for !isAmong(directory, others) {
		parent := filepath.Dir(directory)
		if parent == directory {
			return false
		}
		directory = parent
	}
	return true
}

// isAmong compares by identity, because links and case-insensitive file systems give a directory many names.
func isAmong(directory string, others []string) bool {
	info, err := os.Stat(directory)
	if err != nil {
		return false
	}
	for _, other := range others {
		if otherInfo, err := os.Stat(other); err == nil && os.SameFile(info, otherInfo) {
			return true
		}
	}
	return false
}

func realDirectory(file string) string {
	directory, _ := filepath.Split(file) // filepath.Dir would remove "link/.." without following the link.
	return realPath(directory + ".")
}

func realPath(name string) string {
	if resolved, err := filepath.EvalSymlinks(name); err == nil {
		name = resolved
	}
	return fromWorkingDirectory(name)
}

// fromWorkingDirectory makes a path absolute. Unlike filepath.Abs, it resolves the symbolic links in $PWD.
func fromWorkingDirectory(name string) string {
	working, err := filepath.EvalSymlinks(absolutePath("."))
	if err != nil || filepath.IsAbs(name) {
		return absolutePath(name)
	}
	return filepath.Join(working, name)
}
