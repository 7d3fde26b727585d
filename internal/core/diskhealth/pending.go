package diskhealth

import "iter"

// Ticket identifies an entry of a [Pending] set.
type Ticket int

// Pending is a set of in-flight items, each with its age in ticks. It reuses its entries, so Add
// allocates only when the set reaches a new size. The zero value is an empty set.
type Pending[T any] struct {
	now     int64
	entries []entry[T]
	free    []Ticket
}

type entry[T any] struct {
	value T
	since int64
	used  bool
}

// Add adds a value with the age 0.
func (p *Pending[T]) Add(value T) Ticket {
	e := entry[T]{value: value, since: p.now, used: true}
	if last := len(p.free) - 1; last >= 0 {
		t := p.free[last]
		p.free, p.entries[t] = p.free[:last], e
		return t
	}
	p.entries = append(p.entries, e)
	return Ticket(len(p.entries) - 1)
}

// Remove removes an entry and returns its value and age. The ticket must not be used again.
func (p *Pending[T]) Remove(t Ticket) (value T, age int64) {
	e := p.entries[t]
	p.entries[t], p.free = entry[T]{}, append(p.free, t)
	return e.value, p.now - e.since
}

// Tick makes every entry one tick older.
func (p *Pending[T]) Tick() { p.now++ }

// All yields each value with its age. The caller may change the value.
func (p *Pending[T]) All() iter.Seq2[*T, int64] {
	return func(yield func(*T, int64) bool) {
		for i := range p.entries {
			if e := &p.entries[i]; e.used && !yield(&e.value, p.now-e.since) {
				return
			}
		}
	}
}
