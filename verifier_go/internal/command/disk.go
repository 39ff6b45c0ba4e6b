// SPDX-License-Identifier: Apache-2.0

package command

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"quorumseal.dev/verifier/internal/display"
	"quorumseal.dev/verifier/internal/rules"
	"quorumseal.dev/verifier/internal/strictjson"
)

var (
	errNotRegular = errors.New("it is not a regular file")
	errLink       = errors.New("it is a symbolic link")

	// If a path ends in "/" or "/.", the operating system follows a symbolic link instead of reporting it.
	directoryEnd = regexp.MustCompile(`(/\.?)+$`)
)

func unreadable(path string, err error) error {
	if withPath, ok := errors.AsType[*fs.PathError](err); ok {
		err = withPath.Err // The text of a PathError contains the path without any escaping.
	}
	return &rules.Error{Code: "usage.unreadable", Detail: fmt.Sprintf("%s: %v", display.Untrusted(path), err)}
}

// openRegular opens a regular file. It does not block on a named pipe. It checks the file's type after opening
// the file, because an attacker could replace the path between a check and the open.
func openRegular(path string) (*os.File, error) {
	file, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK|syscall.O_NOCTTY, 0)
	if err != nil {
		return nil, unreadable(path, err)
	}
	if info, err := file.Stat(); err != nil || !info.Mode().IsRegular() {
		file.Close()
		return nil, unreadable(path, errNotRegular)
	}
	return file, nil
}

// readDocument reads at most one byte more than the size limit, which lets the parser detect an oversized file.
func readDocument(path string) (string, error) {
	file, err := openRegular(path)
	if err != nil {
		return "", err
	}
	defer file.Close()
	var data strings.Builder
	if info, err := file.Stat(); err == nil { // The size is only a hint, which avoids copying a growing buffer.
		data.Grow(int(min(max(info.Size(), 0), strictjson.MaxBytes+1)))
	}
	if _, err := io.Copy(&data, io.LimitReader(file, strictjson.MaxBytes+1)); err != nil {
		return "", unreadable(path, err)
	}
	return data.String(), nil
}

func hashFile(path string) (string, error) {
	file, err := openRegular(path)
	if err != nil {
		return "", err
	}
	defer file.Close()
	hash := sha256.New()
	if _, err := io.Copy(hash, file); err != nil {
		return "", unreadable(path, err)
	}
	return hex.EncodeToString(hash.Sum(nil)), nil
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.ENOTDIR)
}

func resolvesToFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}

func isLink(path string) bool {
	_, err := os.Readlink(directoryEnd.ReplaceAllString(filepath.ToSlash(path), ""))
	return err == nil
}

// parentDirectory returns the directory that contains the first path.
func (o options) parentDirectory() string { return filepath.Join(o.paths[0], "..") }

// files hashes the specified files, and all files in the specified directories.
func (o options) files() (files []rules.File, err error) {
	for _, path := range o.paths {
		if isLink(path) {
			return nil, unreadable(path, errLink)
		}
		if info, err := os.Stat(path); err == nil && info.IsDir() {
			below, err := o.filesBelow(path)
			if err != nil {
				return nil, err
			}
			files = append(files, below...)
			continue
		}
		hash, err := hashFile(path)
		if err != nil {
			return nil, err
		}
		files = append(files, rules.File{Path: filepath.ToSlash(path), Hash: hash})
	}
	return files, nil
}

// filesBelow recursively hashes the files in a directory, except for the trust file, the bundle, and the status
// file if the options name them.
func (o options) filesBelow(directory string) (files []rules.File, err error) {
	top, err := filepath.EvalSymlinks(directory) // A parent directory is allowed to be a symbolic link.
	if err != nil {
		return nil, unreadable(directory, err)
	}
	named := []string{absolutePath(o.trust), absolutePath(o.bundle), absolutePath(o.status)}
	err = filepath.WalkDir(top, func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return unreadable(path, err)
		case entry.IsDir():
			return nil
		case !entry.Type().IsRegular():
			return unreadable(path, errNotRegular)
		}
		within, err := filepath.Rel(top, path)
		if err != nil || slices.Contains(named, absolutePath(filepath.Join(directory, within))) {
			return err
		}
		hash, err := hashFile(path)
		files = append(files, rules.File{Path: filepath.ToSlash(within), Hash: hash, InDirectory: true})
		return err
	})
	if err == nil && len(files) == 0 {
		err = unreadable(directory, errors.New("the directory contains no files"))
	}
	slices.SortFunc(files, func(a, b rules.File) int { return strings.Compare(a.Path, b.Path) })
	return files, err
}

// absolutePath returns the absolute path without resolving links. Files are excluded from a directory by path, not by
// identity. Otherwise, an attacker could put a script into a bundle's unsigned notes, and link the bundle into
// the release directory under any name.
func absolutePath(path string) string {
	if absolute, err := filepath.Abs(path); err == nil {
		return absolute
	}
	return path
}
