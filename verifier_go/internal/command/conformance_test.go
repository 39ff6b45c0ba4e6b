// SPDX-License-Identifier: Apache-2.0

package command

import (
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
)

// cases contains all conformance cases, by name.
var cases = loadCases()

func loadCases() (all map[string]packedCase) {
	files, _ := filepath.Glob("../../../conformance/cases/*.json")
	for _, file := range files {
		data, err := os.ReadFile(file)
		if err == nil {
			err = json.Unmarshal(data, &all) // This adds to the entries that the map already has.
		}
		if err != nil {
			panic(file + ": " + err.Error())
		}
	}
	return all
}

// run runs the command with its clock set to the zero time, so that a case can pass only if --at works.
func run(args ...string) (exit int, screen string) {
	var out strings.Builder
	return Run(args, time.Time{}, &out, &out), out.String()
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

type conformanceCase struct {
	Words  []string
	At     string
	Exit   int
	Answer map[string]any
}

type packedCase struct {
	conformanceCase
	Files       map[string]string
	BinaryFiles map[string][]byte `json:"files_base64"`
}

// enter unpacks a conformance case into a temporary directory, and makes that the working directory.
func enter(t *testing.T, name string) {
	packed, found := cases[name]
	if !found {
		t.Fatal("there is no case", name)
	}
	t.Chdir(t.TempDir())
	write := func(path string, data []byte) {
		must(t, os.MkdirAll(filepath.Dir(path), 0o777))
		must(t, os.WriteFile(path, data, 0o666))
	}
	for path, text := range packed.Files {
		write(path, []byte(text))
	}
	for path, data := range packed.BinaryFiles {
		write(path, data)
	}
	description, err := json.Marshal(packed.conformanceCase)
	must(t, err)
	write("case.json", description)
}

// readCase reads the conformance case in the working directory, and adds its time to its arguments as --at.
func readCase(t *testing.T) (c conformanceCase) {
	data, err := os.ReadFile("case.json")
	must(t, err)
	must(t, json.Unmarshal(data, &c))
	c.Words = append(c.Words, "--at", c.At)
	return c
}

func TestEachConformanceCaseGetsItsAnswerAndEachRefusalASentence(t *testing.T) {
	if len(cases) == 0 {
		t.Fatal("there are no cases")
	}
	for _, name := range slices.Sorted(maps.Keys(cases)) {
		t.Run(name, func(t *testing.T) {
			enter(t, name)
			wanted := readCase(t)

			exit, printed := run(append(wanted.Words, "--json")...)

			var answer map[string]any
			must(t, json.Unmarshal([]byte(printed), &answer))
			if exit != wanted.Exit {
				t.Errorf("exit %d should be %d: %s", exit, wanted.Exit, printed)
			}
			for name, value := range wanted.Answer {
				if !reflect.DeepEqual(answer[name], value) {
					t.Errorf("%s should be %v: %s", name, value, printed)
				}
			}
			if answer["reason"] == "" || answer["next"] == "" {
				t.Errorf("%s has no sentence", answer["code"])
			}
			_, screen := run(wanted.Words...)
			unwrapped(t, screen)
		})
	}
}
