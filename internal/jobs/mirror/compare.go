package mirror

import (
	"cmp"
	"context"
	"iter"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/jobs/runner"
)

// pair is one key of two merged listings.
type pair struct {
	key   string
	equal bool // equal reports that both sides list the key with the same digest.
	// shared reports that both sides list the key. The newest field is then the first side's [Listed.Newest].
	shared bool
	newest int64
}

// merge yields the keys of two sorted listings, each key once. It ends with an error if either listing fails. If a
// listing is not strictly sorted, the only effect is that merge may yield a key twice.
func merge(a, b iter.Seq2[Listed, error]) iter.Seq2[pair, error] {
	return func(yield func(pair, error) bool) {
		nextA, stopA := iter.Pull2(a)
		defer stopA()
		nextB, stopB := iter.Pull2(b)
		defer stopB()
		x, errA, moreA := nextA()
		y, errB, moreB := nextB()
		for moreA || moreB {
			if errA != nil || errB != nil {
				yield(pair{}, cmp.Or(errA, errB))
				return
			}
			takeA, takeB := moreA && (!moreB || x.Key <= y.Key), moreB && (!moreA || y.Key <= x.Key)
			p := pair{key: y.Key, equal: takeA && takeB && x.Digest == y.Digest && x.Digest != [16]byte{}}
			if takeA {
				p.key, p.shared, p.newest = x.Key, takeB, x.Newest
			}
			if !yield(p, nil) {
				return
			}
			if takeA {
				x, errA, moreA = nextA()
			}
			if takeB {
				y, errB, moreB = nextB()
			}
		}
	}
}

// verifiers is the number of keys that a verification compares at once.
const verifiers = 16

// verify compares every key, and returns the number of keys. It calls report for one difference at a time.
func verify(ctx context.Context, src *Source, t Target, content bool, report func(Difference)) (keys int, err error) {
	var mu wait.Mutex
	eg, ctx := errgroup.WithContext(ctx)
	eg.SetLimit(verifiers + 1)
	eg.Go(func() error {
		for p, err := range merge(src.Keys(ctx, ""), t.Keys(ctx, "")) {
			if err != nil {
				return err
			}
			if keys++; p.equal && !content && src.Settings().ObjectLock == nil {
				continue
			}
			eg.Go(func() error {
				found, err := t.Verify(ctx, p.key, content)
				if runner.IsRefused(err) {
					found, err = append(found, Difference{Key: p.key, Kind: Differs, Detail: err.Error()}), nil
				}
				mu.Lock()
				defer mu.Unlock()
				for _, d := range found {
					report(d)
				}
				return err
			})
		}
		return ctx.Err()
	})
	err = eg.Wait()
	return keys, err
}
