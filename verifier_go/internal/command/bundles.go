// SPDX-License-Identifier: Apache-2.0

package command

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"quorumseal.dev/verifier/internal/rules"
	"quorumseal.dev/verifier/internal/shown"
	"quorumseal.dev/verifier/internal/strictjson"
)

const (
	bundleSuffix = ".quorumseal.json"
	maxBundles   = 100
)

// bundles returns the paths of the bundles to try, in the order of their names.
func (in *inquiry) bundles() ([]string, error) {
	if in.bundle != "" {
		return []string{in.bundle}, nil
	}
	entries, err := os.ReadDir(in.beside())
	if err != nil {
		return nil, unreadable(in.beside(), err)
	}
	var paths []string
	for _, entry := range entries {
		if path := filepath.Join(in.beside(), entry.Name()); strings.HasSuffix(path, bundleSuffix) && leadsToFile(path) {
			paths = append(paths, path)
		}
	}
	if len(paths) > 1 {
		if paths, err = in.claiming(paths); err != nil {
			return nil, err
		}
	}
	if len(paths) == 0 {
		return nil, &rules.Refusal{Code: "bundle.missing"}
	}
	return paths, nil
}

// claiming returns the bundles that list the first file's hash, or else its name.
func (in *inquiry) claiming(paths []string) ([]string, error) {
	var byHash, byName []string
	bytes := 0
	for _, path := range paths {
		bundle, err := in.read("bundle", path)
		if bytes += len(bundle); bytes > strictjson.MaxBytes || len(paths) > maxBundles {
			return nil, &rules.Refusal{Code: "usage.bundles"}
		}
		if err != nil {
			continue // it claims nothing
		}
		if hash, name := rules.Claims(bundle, in.question); hash {
			byHash = append(byHash, path)
		} else if name {
			byName = append(byName, path)
		}
	}
	if len(byHash) > 0 {
		return byHash, nil
	}
	return byName, nil
}

// verifyAny returns the first release, or else the first break-glass, or else the answer of the first bundle.
func (in *inquiry) verifyAny(paths []string) (*rules.Release, error) {
	best, err := in.verifyBundle(paths[0])
	first := in.reading
	for _, path := range paths[1:] {
		if best != nil && !best.Provisional() {
			break
		}
		if release, refused := in.verifyBundle(path); refused == nil && (best == nil || !release.Provisional()) {
			best, err = release, nil
		}
	}
	in.reading = first
	return best, err
}

func (in *inquiry) verifyBundle(path string) (*rules.Release, error) {
	bundle, err := in.read("bundle", path)
	if err != nil {
		return nil, err
	}
	release, err := rules.Verify(bundle, in.question)
	if err != nil {
		return nil, err
	}
	if name := filepath.Base(path); !in.renamed && promisesAnother(name, release.Product, release.Version) {
		fact := "it is called " + shown.Foreign(name) + ", but is of " + release.Product + " " + release.Version
		return nil, &rules.Refusal{Code: "release.other", Fact: fact}
	}
	return release, nil
}

// promisesAnother says whether a bundle's name makes a person expect another release than it holds.
func promisesAnother(name, product, version string) bool {
	name = strings.ReplaceAll(strings.TrimSuffix(rules.WithoutBrowserMarks(name), bundleSuffix), "%40", "@")
	if pieces := strings.Split(name, "@"); len(pieces) > 1 {
		return pieces[0] != product || pieces[1] != version
	}
	fitting := regexp.MustCompile(`^(` + regexp.QuoteMeta(product) + `)?[-_. ]?v?` + regexp.QuoteMeta(version) + `(\.json)?$`)
	return strings.ContainsAny(strings.TrimPrefix(name, product), "0123456789") && !fitting.MatchString(name)
}
