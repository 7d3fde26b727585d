package ttlcache

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func constant(v int) func(context.Context) (int, error) {
	return func(context.Context) (int, error) { return v, nil }
}

func TestRefreshingReplacesAnEntryWithoutBlockingOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, start, release := New[int](10, time.Second), time.Unix(1000, 0), make(chan struct{})
		want := func(ctx context.Context, age time.Duration, want int) {
			t.Helper()
			if v, err := m.Find(ctx, "k", start.Add(age), constant(3)); v != want || err != nil {
				t.Errorf("after %v: %d, %v, want %d", age, v, err, want)
			}
		}
		m.Set("k", 1, start)
		want(Refreshing(t.Context()), 100*time.Millisecond, 1)
		go func() {
			_, _ = m.Find(Refreshing(t.Context()), "k", start.Add(500*time.Millisecond), func(context.Context) (int, error) {
				<-release
				return 2, nil
			})
		}()
		synctest.Wait()
		want(t.Context(), 900*time.Millisecond, 1)
		close(release)
		synctest.Wait()
		want(t.Context(), 1499*time.Millisecond, 2)
		want(t.Context(), 1500*time.Millisecond, 3) // The age counts from the start of the load.
	})
}

func TestFindDoesNotUseALoadThatHasExpired(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, start, release := New[int](10, time.Second), time.Unix(1000, 0), make(chan struct{})
		find := func(age time.Duration, load func(context.Context) (int, error), want int) {
			if v, err := m.Find(t.Context(), "k", start.Add(age), load); v != want || err != nil {
				t.Errorf("after %v: %d, %v, want %d", age, v, err, want)
			}
		}
		go find(0, func(context.Context) (int, error) {
			<-release
			return 1, nil
		}, 1)
		synctest.Wait()
		go find(time.Second-1, constant(2), 1)
		go find(time.Second, constant(2), 2)
		synctest.Wait()
		close(release)
		synctest.Wait()
	})
}
