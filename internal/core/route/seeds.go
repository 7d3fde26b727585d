package route

import (
	"errors"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/backoff"
	"github.com/foci-store/foci/internal/core/mutant"
)

// Delays between dials of a seed.
const (
	minSeedPause    = 100 * time.Millisecond // delay after the first failure; doubles with each further failure
	maxSeedPause    = 10 * time.Second
	seedLookupEvery = 2 * time.Second // interval for checking whether a seed that responded is needed again
)

// Seeds decides when to dial a process's initial peers. All seeds are dialled in parallel, so
// that a dead seed does not delay the others. A seed that fails is redialled with exponential
// backoff. A seed that responded is redialled only when no link is up. Seeds is not safe for
// concurrent use.
type Seeds struct {
	all      []seed
	answered bool // some seed has responded at least once
}

type seed struct {
	remote  Remote
	spare   bool
	reached bool // reached reports whether the seed has responded. The table field holds the route table used.
	table   foci.Table
	err     error         // err is the error of the last dial.
	pause   time.Duration // average delay after the next failure
}

// Add adds a seed and returns its index. A spare seed is an address that the previous run of the process has saved.
// After the first dial, a spare seed is dialled only while no link is up.
func (s *Seeds) Add(r Remote, spare bool) int {
	s.all = append(s.all, seed{remote: r, spare: spare, pause: minSeedPause})
	return len(s.all) - 1
}

// Dialled records the result of dialling a seed, and returns the delay before the caller should
// call Due. random must return a number below its argument.
func (s *Seeds) Dialled(n int, err error, random func(time.Duration) time.Duration) (pause time.Duration) {
	d := &s.all[n]
	d.err = err
	if err == nil {
		s.answered = true
		d.pause = minSeedPause
		return seedLookupEvery
	}
	pause = d.pause/2 + random(d.pause)
	d.pause = backoff.Policy{First: minSeedPause, Max: maxSeedPause}.Next(d.pause)
	return pause
}

// Reached records the table in which a seed responded. It returns the tables of all seeds that
// have responded, in seed order. The caller prefers the first.
func (s *Seeds) Reached(n int, table foci.Table) []foci.Table {
	s.all[n].reached, s.all[n].table = true, table
	var tables []foci.Table
	if mutant.On(mutant.LastRemote) {
		tables = append(tables, table)
	}
	for _, d := range s.all {
		if d.reached && !slices.Contains(tables, d.table) {
			tables = append(tables, d.table)
		}
	}
	return tables
}

// Due reports whether to dial a seed whose delay has passed. The noLinkUp argument means that no link
// is up. If Due returns false, the caller waits again.
func (s *Seeds) Due(n int, noLinkUp bool) bool {
	d := &s.all[n]
	return noLinkUp || d.err != nil && !d.spare
}

// Hopeless returns an error if every seed has been dialled and none has ever responded.
func (s *Seeds) Hopeless() error {
	if s.answered || len(s.all) == 0 {
		return nil
	}
	errs := make([]error, len(s.all))
	denied, otherProtocol := 0, 0
	for i, d := range s.all {
		if d.err == nil {
			return nil
		}
		kind := foci.KindOf(d.err)
		errs[i] = foci.Errorf(kind, "%v: %w", d.remote, d.err)
		switch kind {
		case foci.Denied:
			denied++
		case foci.Protocol:
			otherProtocol++
		}
	}
	all := errors.Join(errs...)
	switch {
	case otherProtocol == len(s.all) && !mutant.On(mutant.ProtocolAsUnreachable): // each error lists the supported versions
		return &foci.Error{Kind: foci.Protocol, Msg: "no node supports a protocol version of this process", Err: all}
	case denied > 0: // each error has its own remedy
		return &foci.Error{Kind: foci.Denied, Msg: "no node accepted this process", Err: all}
	}
	return &foci.Error{Kind: foci.Unreachable, Msg: "no node is reachable", Err: all, Fix: "name other nodes with --remote"}
}
