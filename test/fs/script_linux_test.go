package fs

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
)

// A script is an endless sequence of steps that depends only on a seed. Each step is one atomic
// change, so after a crash the files must be exactly as some prefix of the script left them.
type script struct {
	writer string // the prefix of all names that the script uses
	random *rand.Rand
	tree   tree
	steps  []step
}

// scriptDirs lists the directories that all writers share, so that their mounts compete for leases.
var scriptDirs = []string{"x", "x/y", "z"}

type action int

const (
	create action = iota
	mkdir
	write
	truncate
	link
	rename
	remove
	fsync
)

type step struct {
	action   action
	number   int
	path, to string
	off, len int // truncate uses only off
}

func newScript(writer string, seed uint64) *script {
	return &script{writer: writer, random: rand.New(rand.NewPCG(seed, uint64(writer[0]))), tree: newTree()}
}

// step returns the step with the given number. The first step has number 0.
func (s *script) step(number int) step {
	for len(s.steps) <= number {
		if next := s.propose(); s.tree.apply(next) {
			s.steps = append(s.steps, next)
		}
	}
	return s.steps[number]
}

// propose returns a random step, which may be impossible in the current tree.
func (s *script) propose() step {
	const page = 4096
	r := s.random
	name := func(kind string) string {
		return fmt.Sprintf("%s/%s-%s%d", scriptDirs[r.IntN(len(scriptDirs))], s.writer, kind, r.IntN(4))
	}
	next := step{number: len(s.steps), path: name("file"), to: name("file")}
	next.action = []action{create, mkdir, write, write, write, write, truncate, link, rename, rename, remove}[r.IntN(11)]
	switch {
	case next.number%8 == 7:
		next.action = fsync
	case next.action == mkdir, next.action >= rename && r.IntN(3) == 0:
		next.path, next.to = name("dir"), name("dir")
	case next.action == truncate:
		next.off = r.IntN(3 * page)
	// The kernel may split other writes into several requests, so a write either stays within a page
	// or covers whole pages. A few writes cross the boundary between two stripes.
	case r.IntN(2) == 0:
		next.off, next.len = r.IntN(page/2), 1+r.IntN(page/2)
	case r.IntN(20) == 0:
		next.off, next.len = 4<<20-page, 2*page
	default:
		next.off, next.len = page*r.IntN(16), page*(1+r.IntN(16))
	}
	return next
}

// perform does the step in a real directory.
func (s step) perform(root string) error {
	path, to := filepath.Join(root, s.path), filepath.Join(root, s.to)
	switch s.action {
	case create:
		f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
		if err != nil {
			return err
		}
		return f.Close()
	case mkdir:
		return os.Mkdir(path, 0o755)
	case write:
		f, err := os.OpenFile(path, os.O_WRONLY, 0)
		if err != nil {
			return err
		}
		_, err = f.WriteAt(content(s.number, s.len), int64(s.off))
		return errors.Join(err, f.Close())
	case truncate:
		return os.Truncate(path, int64(s.off))
	case link:
		return os.Link(path, to)
	case rename:
		return os.Rename(path, to)
	case remove:
		return os.Remove(path)
	}
	return syncPath(root) // makes all earlier changes of the mount durable
}

// tree is the expected state of a script's files. An inode is identified by the number of the
// step that created it.
type tree struct {
	inodes  map[string]int
	changes map[int][]step // the writes and truncations of each inode
}

func newTree() tree { return tree{map[string]int{}, map[int][]step{}} }

func isDir(path string) bool { return strings.Contains(path, "-dir") }

// apply changes the tree, or returns false if the step is impossible.
func (t tree) apply(s step) bool {
	inode, exists := t.inodes[s.path]
	target, taken := t.inodes[s.to]
	switch {
	case s.action == fsync:
	case exists == (s.action == create || s.action == mkdir):
		return false
	case s.action == create, s.action == mkdir:
		t.inodes[s.path] = s.number
	case s.action == write, s.action == truncate:
		t.changes[inode] = append(slices.Clip(t.changes[inode]), s)
	case s.action == remove:
		delete(t.inodes, s.path)
	case taken && (s.action == link || isDir(s.to) || target == inode):
		return false
	default:
		if t.inodes[s.to] = inode; s.action == rename {
			delete(t.inodes, s.path)
		}
	}
	return true
}

// listing describes files by their paths, in a form that can be compared.
type listing map[string]string

func describeFile(data []byte, links uint64) string {
	return fmt.Sprintf("%d bytes, CRC %08x, %d links", len(data), crc32.ChecksumIEEE(data), links)
}

func (t tree) listing() listing {
	links := map[int]uint64{}
	for _, inode := range t.inodes {
		links[inode]++
	}
	l := listing{}
	for path, inode := range t.inodes {
		var data []byte
		for _, s := range t.changes[inode] {
			if s.action == truncate {
				data = data[:min(len(data), s.off)]
			}
			data = append(data, make([]byte, max(0, s.off+s.len-len(data)))...)
			copy(data[s.off:], content(s.number, s.len))
		}
		if l[path] = "directory"; !isDir(path) {
			l[path] = describeFile(data, links[inode])
		}
	}
	return l
}

// readListing describes a writer's files in a real directory.
func readListing(root, writer string) (listing, error) {
	l := listing{}
	for _, dir := range scriptDirs {
		entries, err := os.ReadDir(filepath.Join(root, dir))
		if err != nil {
			return nil, err
		}
		for _, e := range entries {
			if strings.HasPrefix(e.Name(), writer+"-") {
				if l[dir+"/"+e.Name()], err = describe(filepath.Join(root, dir, e.Name()), e); err != nil {
					return nil, err
				}
			}
		}
	}
	return l, nil
}

func describe(path string, e fs.DirEntry) (string, error) {
	if e.IsDir() {
		_, err := os.ReadDir(path)
		return "directory", err
	}
	data, err := os.ReadFile(path)
	if err != nil {
		return "", err
	}
	info, err := os.Stat(path)
	if err != nil {
		return "", err
	}
	return describeFile(data, uint64(info.Sys().(*syscall.Stat_t).Nlink)), nil
}

// prefix returns the tree after the first n steps.
func (s *script) prefix(n int) tree {
	t := newTree()
	for i := range n {
		t.apply(s.step(i))
	}
	return t
}

// match returns the number of steps that produce the listing. It tries the numbers from least to most.
func (s *script) match(got listing, least, most int) (int, error) {
	for n := most; n >= least; n-- {
		if maps.Equal(got, s.prefix(n).listing()) {
			return n, nil
		}
	}
	return 0, fmt.Errorf("the files of writer %s match no prefix of %d to %d steps\nfound: %v\nafter %[2]d steps: %[5]v\nfurther steps: %+v",
		s.writer, least, most, got, s.prefix(least).listing(), s.steps[least:most])
}

// matchResumed is for a mount that kept the first kept steps, lost its session, and then continued.
// The listing must result from those steps and one later run of steps that ends before step end.
func (s *script) matchResumed(got listing, kept, end int) error {
	for from := kept; from <= end; from++ {
		if s.reaches(got, s.prefix(kept), from, end) {
			return nil
		}
		if t := s.prefix(kept); from < end && s.applyInterrupted(t, from) && s.reaches(got, t, from+1, end) {
			return nil
		}
	}
	return fmt.Errorf("the resumed mount damaged the files of writer %s\nfound: %v\nbefore it resumed: %v\nfurther steps: %+v",
		s.writer, got, s.prefix(kept).listing(), s.steps[kept:end])
}

// reaches applies the steps from the given number up to end, and reports whether t has the wanted listing at any point.
func (s *script) reaches(want listing, t tree, from, end int) bool {
	for i := from; !maps.Equal(want, t.listing()); i++ {
		if i == end || !t.apply(s.step(i)) && !t.ignores(s.step(i)) {
			return false
		}
	}
	return true
}

// ignores reports whether the step renames a file to another link of the same file. Such a rename succeeds without an effect.
func (t tree) ignores(s step) bool {
	inode, exists := t.inodes[s.path]
	target, taken := t.inodes[s.to]
	return s.action == rename && exists && taken && inode == target
}

// applyInterrupted applies a step that had looked up its file before the mount stopped. The step affects that file even if
// the mount has lost the rename or link that gave the file its name.
func (s *script) applyInterrupted(t tree, number int) bool {
	next := s.step(number)
	if next.action != write && next.action != truncate && next.action != link {
		return false
	}
	found := s.prefix(number).inodes[next.path]
	for path, inode := range t.inodes {
		if inode == found {
			next.path = path
			return t.apply(next)
		}
	}
	return false
}
