package soak

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

// shelf stores numbered items as objects, versions or files.
type shelf interface {
	// add stores a new item. After an error, the item may exist.
	add(ctx context.Context, n int, content []byte) error
	// read returns an item's content, or an error that matches errAbsent.
	read(ctx context.Context, n int) ([]byte, error)
	// remove deletes an item, and succeeds if the item is absent. It fails with foci.ErrLocked if object lock protects the item.
	remove(ctx context.Context, n int) error
	// list returns the numbers of all items.
	list(ctx context.Context) ([]int, error)
}

var (
	errAbsent = errors.New("the item does not exist")
	// errViolation marks an error that fails the test. An operation may fail with any other error.
	errViolation = errors.New("a guarantee is broken")
)

type itemState int

const (
	stored   itemState = iota // The cluster has acknowledged the item.
	unsure                    // Adding the item has failed, so the item may appear at any time.
	removing                  // Removing the item has failed, and is repeated until it succeeds.
)

// ledgerItems is the number of items that a ledger keeps.
var ledgerItems = size(20, 32)

const (
	// permanentItems are the first items. They are never removed, so they must survive every fault of the run.
	permanentItems = 12
	chunkedEvery   = 20 // One item in chunkedEvery is large enough for a coded bucket to store it as a chunk.
)

// ledger adds and removes items, and models every acknowledged change. It never reuses a number, so a listed item
// that is not in the model has returned after its deletion.
type ledger struct {
	name     string
	shelf    shelf
	isLocked bool
	// open returns a new view of the shelf through a client, without any cached state.
	open func(context.Context, *client.Client) (s shelf, done func() error, err error)

	mu    sync.Mutex // mu is held during a step or a comparison.
	rng   *rand.Rand
	items map[int]itemState
	next  int
}

// content returns the bytes of an item. The sizes cover inline data, copies, shards and chunks.
func (l *ledger) content(n int) []byte {
	source := rand.NewChaCha8(sha256.Sum256(fmt.Append(nil, l.name, n)))
	size := 1 + int(source.Uint64()%(8<<10))
	switch {
	case n%200 == 1:
		size += foci.MaxPayload
	case n%chunkedEvery == 2:
		size += 300 << 10
	case n%3 == 0:
		size += 30 << 10
	}
	b := make([]byte, size)
	_, _ = source.Read(b) // Read never fails.
	return b
}

// step makes one change.
func (l *ledger) step(ctx context.Context) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	var removable []int
	for _, n := range slices.Sorted(maps.Keys(l.items)) {
		switch {
		case l.items[n] == removing:
			return l.remove(ctx, n)
		case l.items[n] == stored && n >= permanentItems:
			removable = append(removable, n)
		}
	}
	switch {
	case len(removable) < ledgerItems-permanentItems:
		return l.add(ctx)
	case l.isLocked && l.rng.IntN(8) == 0:
		return l.removeProtected(ctx, l.rng.IntN(permanentItems))
	}
	n := removable[l.rng.IntN(len(removable))]
	if err := l.verify(ctx, l.shelf, n); err != nil { // The removal would hide a loss.
		return err
	}
	return l.remove(ctx, n)
}

func (l *ledger) add(ctx context.Context) error {
	n := l.next
	l.next++
	l.items[n] = unsure
	err := l.shelf.add(ctx, n, l.content(n))
	if err == nil {
		l.items[n] = stored
	}
	return err
}

func (l *ledger) remove(ctx context.Context, n int) error {
	switch err := l.shelf.remove(ctx, n); {
	case err == nil:
		delete(l.items, n)
	case !errors.Is(err, foci.ErrLocked):
		l.items[n] = removing
		return err
	}
	return nil
}

// removeProtected tries to remove a permanent item, whose retention outlasts the test.
func (l *ledger) removeProtected(ctx context.Context, n int) error {
	if l.items[n] != stored {
		return nil
	}
	switch err := l.shelf.remove(ctx, n); {
	case err == nil:
		return fmt.Errorf("%w: item %d was deleted despite its retention", errViolation, n)
	case !errors.Is(err, foci.ErrLocked):
		return err
	}
	return nil
}

// verify reads one item, and compares it with the model.
func (l *ledger) verify(ctx context.Context, s shelf, n int) error {
	got, err := s.read(ctx, n)
	switch {
	case errors.Is(err, errAbsent) && l.items[n] == stored:
		return fmt.Errorf("%w: the acknowledged item %d is lost: %w", errViolation, n, err)
	case errors.Is(err, errAbsent):
		return nil
	case err == nil && !bytes.Equal(got, l.content(n)):
		return fmt.Errorf("%w: item %d has %d bytes that differ from the written bytes", errViolation, n, len(got))
	}
	return err
}

// compare lists and reads all items through a client, and compares them with the model.
func (l *ledger) compare(ctx context.Context, cl *client.Client) (err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s, done, err := l.open(ctx, cl)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, done()) }()
	listed, err := s.list(ctx)
	if err != nil {
		return err
	}
	slices.Sort(listed)
	for i, n := range listed {
		if _, ok := l.items[n]; !ok {
			return fmt.Errorf("%w: item %d has returned after its deletion", errViolation, n)
		}
		if i > 0 && listed[i-1] == n {
			return fmt.Errorf("%w: item %d is listed twice", errViolation, n)
		}
	}
	for n, state := range l.items {
		if state == stored && !slices.Contains(listed, n) {
			return fmt.Errorf("%w: the acknowledged item %d is not listed", errViolation, n)
		}
	}
	errs := make([]error, len(listed))
	var readers sync.WaitGroup
	for i, n := range listed {
		readers.Go(func() { errs[i] = l.verify(ctx, s, n) })
	}
	readers.Wait()
	return errors.Join(errs...)
}
