package pace

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foci-store/foci/internal/core/disksched"
	"github.com/foci-store/foci/internal/core/rate"
)

const (
	seekTime = 8 * time.Millisecond
	diskRate = 200e6
)

// pass lets simulated time pass.
func pass(d time.Duration) { <-time.After(d) }

// hardDisk is a modelled disk that serves one operation at a time, in the order of arrival.
type hardDisk struct {
	mu   sync.Mutex
	free time.Time // free is the end of the last operation in the queue.
}

func (d *hardDisk) transfer(bytes int64) {
	d.mu.Lock()
	wait := max(time.Until(d.free), 0) + seekTime + rate.Cost(bytes, diskRate)
	d.free = time.Now().Add(wait)
	d.mu.Unlock()
	pass(wait)
}

// clientBytes makes a client's request take 10 ms.
const clientBytes = 400e3

// load is a minute of simulated time on a hard disk.
type load struct {
	interval   time.Duration // interval is the mean time between independent requests, or 0 if there are none.
	saturating bool          // saturating adds a client that never pauses.
	work       []Priority
}

// run returns the bytes per second of each background task, and the p99 latency of the independent requests.
func (l load) run(t *testing.T) (rates []float64, p99 time.Duration) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		device, disk := NewDevice(), new(hardDisk)
		request := func() {
			defer device.BeginRequest().End()
			disk.transfer(clientBytes)
		}
		var all sync.WaitGroup
		rates = make([]float64, len(l.work))
		for i, p := range l.work {
			task := device.NewTask(p, nil)
			all.Go(func() {
				for ctx.Err() == nil {
					_ = task.Do(ctx, func() (int64, error) { // Only the context can cause an error.
						bytes := task.StepBytes()
						disk.transfer(bytes)
						rates[i] += float64(bytes) / time.Minute.Seconds()
						return bytes, nil
					})
				}
			})
		}
		all.Go(func() {
			for l.saturating && ctx.Err() == nil {
				request()
			}
		})
		latencies := make(chan time.Duration, 1<<16)
		for rng := rand.New(rand.NewPCG(1, 2)); l.interval > 0 && ctx.Err() == nil; {
			all.Go(func() {
				began := time.Now()
				request()
				latencies <- time.Since(began)
			})
			pass(time.Duration(rng.ExpFloat64() * float64(l.interval)))
		}
		all.Wait()
		close(latencies)
		sorted := []time.Duration{0}
		for d := range latencies {
			sorted = append(sorted, d)
		}
		slices.Sort(sorted)
		p99 = sorted[len(sorted)*99/100]
	})
	t.Logf("%+v: %.0f bytes per second, p99 %v", l, rates, p99)
	return rates, p99
}

func TestWorkUsesAnIdleDisk(t *testing.T) {
	rates, _ := load{work: []Priority{Low}}.run(t)
	if rates[0] < 0.8*diskRate {
		t.Errorf("the work read %.0f bytes per second", rates[0])
	}
}

func TestRestoringComesFirst(t *testing.T) {
	rates, _ := load{work: []Priority{Normal, Restore, Low}}.run(t)
	if rates[1] < 0.65*diskRate || min(rates[0], rates[2]) < 0.04*diskRate {
		t.Errorf("a move, a rebuild and a scrub read %.0f bytes per second", rates)
	}
}

func TestRebuildDelaysClientsLittle(t *testing.T) {
	for _, interval := range []time.Duration{20 * time.Millisecond, 200 * time.Millisecond} {
		_, usual := load{interval: interval}.run(t)
		_, p99 := load{interval: interval, work: []Priority{Restore, Low}}.run(t)
		if p99 > usual+100*time.Millisecond {
			t.Errorf("with a request every %v, the p99 rose from %v to %v", interval, usual, p99)
		}
	}
}

// A scrub that is behind schedule runs at priority Normal, and should read the log in 80% of 14 days.
func TestScrubOf20TBKeepsItsScheduleBesideClients(t *testing.T) {
	const needed = 20e12 / (0.8 * 14 * 24 * 3600)
	rates, _ := load{interval: 20 * time.Millisecond, work: []Priority{Normal}}.run(t)
	if rates[0] < needed {
		t.Errorf("beside clients that use half of the disk, the scrub read %.0f bytes per second, want %.0f", rates[0], needed)
	}
}

func TestWorkKeepsItsShareOfASaturatedDisk(t *testing.T) {
	rates, _ := load{saturating: true, work: []Priority{Restore}}.run(t)
	if share := rates[0] / diskRate; share < 0.1 || share > 0.25 {
		t.Errorf("the rebuild got %.2f of the disk's rate", share)
	}
}

func TestRateIsAnUpperLimit(t *testing.T) {
	const limit, steps, size = 1 << 20, 100, 64 << 10
	want := rate.Cost(steps*size, limit)
	for name, work := range map[string]func(context.Context, *Task){
		"concurrent steps": func(ctx context.Context, task *Task) {
			var all sync.WaitGroup
			for range steps {
				all.Go(func() { _ = task.Do(ctx, func() (int64, error) { return size, errors.ErrUnsupported }) })
			}
			all.Wait()
		},
		"loop": func(ctx context.Context, task *Task) {
			l := task.Loop(ctx.Done())
			defer l.Release()
			for range steps {
				l.Next(size)
				pass(time.Millisecond)
			}
			l.Next(0)
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			task := NewDevice().NewTask(Normal, func() int64 { return limit })
			began := time.Now()
			work(t.Context(), task)
			if took := time.Since(began); took > want+want/50 || took < want-rateSlack {
				t.Errorf("%s: the work took %v, want %v", name, took, want)
			}
			task.SetPriority(Reclaim)
			began = time.Now()
			work(t.Context(), task)
			if took := time.Since(began); took > steps*time.Millisecond {
				t.Errorf("%s: the work took %v on a nearly full disk", name, took)
			}
		})
	}
}

// On an SSD, a loop's items cost only CPU time.
func TestLoopYieldsTheCPU(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const items, itemTime = 1000, 100 * time.Microsecond
		device := NewDevice()
		defer device.BeginRequest().End()
		l := device.NewTask(Normal, nil).Loop(nil)
		defer l.Release()
		began, longest, stretch := time.Now(), time.Duration(0), time.Duration(0)
		for range items {
			before := time.Now()
			l.Next(0)
			if time.Since(before) > 0 {
				stretch = 0
			}
			pass(itemTime)
			stretch += itemTime
			longest = max(longest, stretch)
		}
		if took := time.Since(began); took < 7*items*itemTime || took > 8*items*itemTime || longest > 2*time.Millisecond {
			t.Errorf("%v of work took %v, in stretches of up to %v", items*itemTime, took, longest)
		}
	})
}

func TestHungStepDelaysOnlyItsDevice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var devices Devices
		thaw := make(chan struct{})
		defer close(thaw)
		go func() {
			_ = devices.Get(1).NewTask(Restore, nil).Do(t.Context(), func() (int64, error) { // The step returns no error.
				<-thaw
				return 0, nil
			})
		}()
		synctest.Wait()
		delay := func(ctx context.Context, id uint64) (time.Duration, error) {
			began := time.Now()
			err := devices.Get(id).NewTask(Restore, nil).Do(ctx, func() (int64, error) { return 0, nil })
			return time.Since(began), err
		}
		if d, err := delay(t.Context(), 2); d != 0 || err != nil {
			t.Errorf("a step on another device waited %v: %v", d, err)
		}
		const timeout = disksched.MaxTurn / 4
		ctx, cancel := context.WithTimeout(t.Context(), timeout)
		defer cancel()
		if d, err := delay(ctx, 1); d != timeout || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a step with a timeout of %v waited %v: %v", timeout, d, err)
		}
		if d, err := delay(t.Context(), 1); d != disksched.MaxTurn-timeout || err != nil {
			t.Errorf("a step on the same device waited %v: %v", d, err)
		}
	})
}
