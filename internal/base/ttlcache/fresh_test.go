package ttlcache

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestFreshSharesOnlyReadsThatBeginLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var f Fresh[int]
		reads, finish := 0, make(chan struct{})
		call := func(ctx context.Context, got *int) {
			*got, _ = f.Do(ctx, "key", func(ctx context.Context) (int, error) {
				reads++
				n := reads
				<-finish
				if ctx.Err() != nil {
					t.Error("one caller has canceled a shared read")
				}
				return n, nil
			})
		}
		var got [4]int
		canceled, cancel := context.WithCancel(t.Context())
		cancel()
		go call(canceled, &got[0])
		synctest.Wait()
		for i := 1; i < len(got); i++ {
			go call(t.Context(), &got[i])
		}
		for range 2 {
			synctest.Wait()
			finish <- struct{}{}
		}
		synctest.Wait()
		if got != [4]int{1, 2, 2, 2} {
			t.Errorf("the callers got the reads %v, want the first read for the first caller, and the second read for the others", got)
		}
	})
}

func TestFreshPausesOnlyBetweenOverlappingCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const readTime = time.Second
		var f Fresh[time.Duration]
		start := time.Now()
		arrivals := [...]time.Duration{0, readTime / 2, readTime + freshPause/2, 3 * readTime}
		var began [len(arrivals)]time.Duration
		for i, arrival := range arrivals {
			go func() {
				time.Sleep(arrival)
				began[i], _ = f.Do(t.Context(), "key", func(context.Context) (time.Duration, error) {
					defer time.Sleep(readTime)
					return time.Since(start), nil
				})
			}()
		}
		time.Sleep(5 * readTime)
		synctest.Wait()
		if want := [...]time.Duration{0, readTime + freshPause, readTime + freshPause, 3 * readTime}; began != want {
			t.Errorf("the callers got the reads that began at %v, want %v", began, want)
		}
	})
}
