package rights

import "slices"

// Intersect returns the rights that both r and o have.
func (r Rights) Intersect(o Rights) Rights {
	return r.combine(o, func(a, b Op) Op { return a & b })
}

// Union returns the rights that r or o has.
func (r Rights) Union(o Rights) Rights {
	return r.combine(o, func(a, b Op) Op { return a | b })
}

// Covers reports whether r has every right that o has.
func (r Rights) Covers(o Rights) bool {
	missing := o.combine(r, func(a, b Op) Op { return a &^ b })
	return missing.all == 0 && len(missing.buckets) == 0
}

// combine applies f to the permissions of each bucket. The result can name more than MaxBuckets buckets, in
// which case [Parse] refuses its text form.
func (r Rights) combine(o Rights, f func(a, b Op) Op) Rights {
	out := Rights{all: f(r.all, o.all)}
	names := append(r.Named(), o.Named()...)
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		if ops := f(r.on(name), o.on(name)); ops&^out.all != 0 {
			out.buckets = append(out.buckets, bucket{name, ops})
		}
	}
	return out
}

// on returns the permissions to read and write a bucket. It returns none for a reserved bucket, to which
// only Admin gives access.
func (r Rights) on(name string) (ops Op) {
	for _, op := range [...]Op{Read, Write} {
		if !IsReserved(name) && r.Allows(op, name) {
			ops |= op
		}
	}
	return ops
}
