// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"

	pb "quorumseal.dev/examples/go-approver/api"
)

const maxDownload = 4 << 30

// checkFile compares a file in dir with the artifact's hash (step 5). An os.Root keeps hostile names inside dir.
func checkFile(dir *os.Root, name string, artifact subject) error {
	file, err := dir.Open(name)
	if err != nil {
		return err
	}
	defer file.Close()
	hash := sha256.New()
	if _, err := io.Copy(hash, file); err != nil {
		return err
	}
	if hex.EncodeToString(hash.Sum(nil)) != artifact.Digest.SHA256 {
		return errors.New("the file does not match the hash in the request")
	}
	return nil
}

// download saves an artifact in dir under its hash, and checks it. It keeps the file only if the hash matches.
func download(ctx context.Context, api pb.CoordinatorServiceClient, dir *os.Root, artifact subject) error {
	name := artifact.Digest.SHA256
	if raw, err := hex.DecodeString(name); err != nil || len(raw) != sha256.Size {
		return errors.New("the hash in the request is malformed")
	}
	partial := name + ".partial"
	file, err := dir.OpenFile(partial, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	defer dir.Remove(partial)
	defer file.Close()
	for offset, size := uint64(0), uint64(1); offset < size; {
		chunk, err := api.GetArtifact(ctx, &pb.GetArtifactRequest{Digest: "sha256:" + name, Offset: offset})
		if err != nil {
			return err
		}
		offset, size = offset+uint64(len(chunk.Data)), chunk.Size
		if size > maxDownload || offset > size || (len(chunk.Data) == 0 && offset < size) {
			return fmt.Errorf("the coordinator sent %d bytes of a file of %d bytes", offset, size)
		}
		if _, err := file.Write(chunk.Data); err != nil {
			return err
		}
	}
	if err := errors.Join(file.Close(), checkFile(dir, partial, artifact)); err != nil {
		return err
	}
	return dir.Rename(partial, name)
}
