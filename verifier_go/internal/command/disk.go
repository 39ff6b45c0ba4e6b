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

	"quorumseal.dev/verifier/internal/rules"
	"quorumseal.dev/verifier/internal/shown"
	"quorumseal.dev/verifier/internal/strictjson"
)

var (
	errSpecial = errors.New("it is not a plain file")
	errLink    = errors.New("it is a link")

	// With such an end, the system would follow a link before it says what the path is.
	directoryEnd = regexp.MustCompile(`(/\.?)+$`)
)

func unreadable(path string, err error) error {
	var withPath *fs.PathError
	if errors.As(err, &withPath) {
		err = withPath.Err // its own text has the path, unescaped
	}
	return &rules.Refusal{Code: "usage.unreadable", Fact: fmt.Sprintf("%s: %v", shown.Foreign(path), err)}
}

// openPlain opens a plain file. It does not wait for the writer of a named pipe, and asks what it has opened,
// since the name may meanwhile stand for something else.
func openPlain(path string) (*os.File, error) {
	file, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK|syscall.O_NOCTTY, 0)
	if err != nil {
		return nil, unreadable(path, err)
	}
	if info, err := file.Stat(); err != nil || !info.Mode().IsRegular() {
		file.Close()
		return nil, unreadable(path, errSpecial)
	}
	return file, nil
}

// readDocument reads no more than it takes to see that a file is too large.
func readDocument(path string) ([]byte, error) {
	file, err := openPlain(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	data, err := io.ReadAll(io.LimitReader(file, strictjson.MaxBytes+1))
	if err != nil {
		return nil, unreadable(path, err)
	}
	return data, nil
}

func hashFile(path string) (string, error) {
	file, err := openPlain(path)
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
	return !errors.Is(err, fs.ErrNotExist)
}

func leadsToFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}

func isLink(path string) bool {
	_, err := os.Readlink(directoryEnd.ReplaceAllString(filepath.ToSlash(path), ""))
	return err == nil
}

// beside returns the directory that holds the first path.
func (o options) beside() string { return filepath.Join(o.paths[0], "..") }

// files hashes all that the paths stand for.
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

func (o options) filesBelow(directory string) (files []rules.File, err error) {
	top, err := filepath.EvalSymlinks(directory) // a directory above it may be a link
	if err != nil {
		return nil, unreadable(directory, err)
	}
	named := []string{place(o.trust), place(o.bundle), place(o.status)}
	err = filepath.WalkDir(top, func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return unreadable(path, err)
		case entry.IsDir():
			return nil
		case !entry.Type().IsRegular():
			return unreadable(path, errSpecial)
		}
		within, err := filepath.Rel(top, path)
		if err != nil || slices.Contains(named, place(filepath.Join(directory, within))) {
			return err
		}
		hash, err := hashFile(path)
		files = append(files, rules.File{Path: filepath.ToSlash(within), Hash: hash, InDirectory: true})
		return err
	})
	if err == nil && len(files) == 0 {
		err = unreadable(directory, errors.New("the directory has no files"))
	}
	slices.SortFunc(files, func(a, b rules.File) int { return strings.Compare(a.Path, b.Path) })
	return files, err
}

// place returns the absolute path, with no link followed. Places are compared, and not the files behind them: a
// link would otherwise bring a bundle, whose notes nobody signed, into a directory under any name.
func place(path string) string {
	if absolute, err := filepath.Abs(path); err == nil {
		return absolute
	}
	return path
}
