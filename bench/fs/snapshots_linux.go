package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"time"
)

const keptSnapshots = 24

// snapshot takes a snapshot, and returns how long changes were paused.
func (s *server) snapshot(name string) (time.Duration, error) {
	out, err := output(s.command(s.foci, "fs", "snapshot", "create", "bench", name, "--json"))
	if err != nil {
		return 0, err
	}
	var created struct {
		Paused time.Duration `json:"paused_ns"`
	}
	err = json.Unmarshal([]byte(out), &created)
	return created.Paused, err
}

// churnWithSnapshots replaces the files of a tree, and returns the rate with snapshots divided by the rate without.
func churnWithSnapshots(s *server) (float64, error) {
	if _, err := s.createTree("churn", smallFiles, false); err != nil {
		return 0, err
	}
	without, err := s.replaceTree()
	for i := 0; i < keptSnapshots && err == nil; i++ {
		_, err = s.snapshot(fmt.Sprint("churn-", i))
	}
	if err != nil {
		return 0, err
	}
	with, err := s.replaceTree()
	return without.Seconds() / with.Seconds(), err
}

// replaceTree unlinks, creates and writes each file again. The time includes the unmount, because only a checkpoint
// saves pages for snapshots.
func (s *server) replaceTree() (time.Duration, error) {
	if err := s.remount(); err != nil {
		return 0, err
	}
	began, content := time.Now(), randomBytes(4<<10)
	_, err := s.rate(s.scaled(smallFiles), func(i int) error {
		return errors.Join(os.Remove(s.small("churn", i)), writeFile(s.small("churn", i), content, false))
	})
	err = errors.Join(err, s.remount())
	return time.Since(began), err
}

// pauseForSnapshot takes a snapshot right after the last file is created, while the mount has unsaved changes.
func pauseForSnapshot(s *server) (float64, error) {
	if _, err := s.createTree("many", knownFiles, false); err != nil {
		return 0, err
	}
	paused, err := s.snapshot("many")
	return paused.Seconds() * 1000, err
}
