// SPDX-License-Identifier: Apache-2.0

// Judge answers many cases in one process, so that tests can compare two verifiers. It is not shipped.
//
// It reads one JSON object a line, and answers each with a line such as {"exit":3,"code":"quorum.short"}.
package main

import (
	"encoding/json"
	"io"
	"log"
	"os"
	"time"

	"quorumseal.dev/verifier/internal/rules"
)

type question struct {
	Trust, Bundle []byte // in base64, like each status
	Statuses      [][]byte
	Files         []struct {
		Path, SHA256 string
		InDirectory     bool `json:"in_directory"`
	}
	Product, Version string // empty if not named
	Renamed          bool
	AllowBreakGlass  bool `json:"allow_break_glass"`
	At               time.Time
}

type answer struct {
	Exit int    `json:"exit"`
	Code string `json:"code"`
}

func main() {
	in, out := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for {
		var q question
		if err := in.Decode(&q); err == io.EOF {
			return
		} else if err != nil {
			log.Fatal(err)
		}
		var a answer
		if err := judge(q); err != nil {
			a = answer{rules.AsRefusal(err).Exit(), rules.AsRefusal(err).Code}
		}
		if err := out.Encode(a); err != nil {
			log.Fatal(err)
		}
	}
}

func judge(q question) error {
	trust, err := rules.ReadTrust(q.Trust)
	if err != nil {
		return err
	}
	statuses := make([]*rules.Status, len(q.Statuses))
	for i, data := range q.Statuses {
		if statuses[i], err = rules.ReadStatus(data, trust); err != nil {
			return err
		}
	}
	status, err := rules.Decide(statuses)
	if err != nil {
		return err
	}
	var files []rules.File
	for _, file := range q.Files {
		files = append(files, rules.File{Path: file.Path, Hash: file.SHA256, InDirectory: file.InDirectory})
	}
	_, err = rules.Verify(q.Bundle, rules.Question{
		Trust: trust, Status: status, Files: files, Product: q.Product, Version: q.Version, At: q.At,
		Renamed: q.Renamed, AllowBreakGlass: q.AllowBreakGlass, Offline: true,
	})
	return err
}
