// SPDX-License-Identifier: Apache-2.0

package command

import (
	"encoding/json"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"
)

var cases, _ = filepath.Abs("../../../conformance/cases")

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

// readCase reads the conformance case in the working directory, and adds its time to its arguments as --at.
func readCase(t *testing.T) (c conformanceCase) {
	data, err := os.ReadFile("case.json")
	must(t, err)
	must(t, json.Unmarshal(data, &c))
	c.Words = append(c.Words, "--at", c.At)
	return c
}

func TestEachConformanceCaseGetsItsAnswerAndEachRefusalASentence(t *testing.T) {
	directories, err := os.ReadDir(cases)
	if len(directories) == 0 {
		t.Fatal("there are no cases:", err)
	}
	for _, directory := range directories {
		t.Run(directory.Name(), func(t *testing.T) {
			t.Chdir(filepath.Join(cases, directory.Name()))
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
