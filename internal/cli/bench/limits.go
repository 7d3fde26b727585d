package bench

import (
	"context"
	"time"

	"github.com/foci-store/foci"
)

// Probe measures the machine without Foci, using the size and concurrency of a load.
type Probe struct {
	Dir     string        // a directory on the disk that is measured
	Files   int           // number of files written concurrently
	Size    int           // bytes per operation
	Callers int           // number of concurrent operations
	Time    time.Duration // duration of each measurement; 0 skips the measurements
}

// Rate is a throughput in operations and bytes per second.
type Rate struct {
	PerSecond float64 `json:"per_second"`
	Bytes     float64 `json:"bytes_per_second"`
}

func rateOf(n int64, size int, took time.Duration) Rate {
	perSecond := float64(n) / max(took.Seconds(), 1e-9)
	return Rate{PerSecond: perSecond, Bytes: perSecond * float64(size)}
}

// Limit is a throughput limit of the machine: the mean of the rates measured before and after a
// load. If the two rates differ widely, the machine was busy with other work and ratios to the limit
// are unreliable.
type Limit struct {
	Rate
	Before float64 `json:"before_per_second"`
	After  float64 `json:"after_per_second"`
}

// ratio returns perSecond divided by the limit, or 0 if the limit was not measured.
func (l *Limit) ratio(perSecond float64) float64 {
	if l.PerSecond == 0 {
		return 0
	}
	return perSecond / l.PerSecond
}

// Limits are the limits of the machine for one load.
type Limits struct {
	Files int   `json:"files"`      // files written concurrently to measure the disk limit
	Disk  Limit `json:"limit_disk"` // per file
	Net   Limit `json:"limit_net"`
	TCP   Limit `json:"limit_tcp"` // zero for bodies under 64 KiB
}

// minOneWaySize is the body size in bytes at which the one-way TCP limit starts to apply.
const minOneWaySize = 64 << 10

// rates holds one measurement of each limit, in the order disk, echo, one-way TCP.
type rates [3]Rate

func (p *Probe) measure(ctx context.Context) (r rates, err error) {
	if p.Time == 0 {
		return r, nil
	}
	if r[0], err = p.Disk(ctx); err != nil {
		return r, foci.Errorf(foci.Internal, "measuring the disk of %s: %w", p.Dir, err)
	}
	if r[1], err = p.Net(ctx); err != nil {
		return r, measureError("a TCP connection", err)
	}
	if p.Size < minOneWaySize {
		return r, nil
	}
	if r[2], err = p.TCP(); err != nil {
		return r, measureError("one-way TCP", err)
	}
	return r, nil
}

// TCP measures the throughput that the network stack allows for large bodies. It sends bytes one way
// over one loopback TCP connection, in writes of 256 KiB.
func (p *Probe) TCP() (Rate, error) {
	mb, err := rawRate(p.Time)
	return Rate{PerSecond: mb * 1e6 / float64(p.Size), Bytes: mb * 1e6}, err
}

func limitsOf(files int, before, after *rates) Limits {
	mean := func(i int) Limit {
		b, a := before[i], after[i]
		return Limit{Rate{(b.PerSecond + a.PerSecond) / 2, (b.Bytes + a.Bytes) / 2}, b.PerSecond, a.PerSecond}
	}
	return Limits{Files: files, Disk: mean(0), Net: mean(1), TCP: mean(2)}
}
