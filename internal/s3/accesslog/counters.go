package accesslog

import (
	"context"
	"fmt"
	"maps"
	"strings"
	"sync/atomic"
	"time"
)

// Cause is the reason why lines were lost.
type Cause uint8

// The causes of lost lines.
const (
	Overflow Cause = iota // Overflow means that the gateway's memory for lines was full.
	Denied                // Denied means that the owner of the setting has lost access.
	NoTarget              // NoTarget means that the target bucket was removed.
	Quota                 // Quota means that the target bucket is over its quota.
	Failed                // Failed means that the delivery kept failing, or failed while the gateway was stopping.
	Unknown               // Unknown means that the gateway could not read the setting, so the bucket may have no logging.
)

var causeNames = [...]string{Overflow: "overflow", Denied: "denied", NoTarget: "no_target", Quota: "quota", Failed: "failed", Unknown: "unknown_setting"}

// String returns the cause as it appears in metrics and in the node's log.
func (c Cause) String() string { return causeNames[c] }

// Counters counts the lines of a [Logger]. The zero value is ready to use, and the methods are safe for concurrent use.
type Counters struct {
	delivered, waiting atomic.Int64
	lost               [len(causeNames)]atomic.Int64
}

// Delivered returns the number of lines that were stored in their target buckets.
func (c *Counters) Delivered() int64 { return c.delivered.Load() }

// Waiting returns the number of lines that are queued for delivery.
func (c *Counters) Waiting() int64 { return c.waiting.Load() }

// Lost returns the number of lost lines for the name of each cause.
func (c *Counters) Lost() map[string]int64 {
	all := map[string]int64{}
	for cause, name := range causeNames {
		all[name] = c.lost[cause].Load()
	}
	return all
}

const (
	// reportInterval is the shortest time between two warnings for the same bucket and cause.
	reportInterval = time.Minute
	// maxReports limits the buckets that the warnings of one interval name.
	maxReports = 100
)

// lossKey identifies a warning. The bucket is empty in a warning about several buckets.
type lossKey struct {
	bucket string
	cause  Cause
}

type loss struct {
	lines int
	err   error // err is the most recent error.
}

// lose counts lost lines, and schedules a warning. The record is nil if it is unknown. The caller holds l.mu.
func (l *Logger) lose(bucket string, r *record, cause Cause, lines int, err error) {
	if lines == 0 {
		return
	}
	l.cfg.Counters.lost[cause].Add(int64(lines))
	key := lossKey{bucket, cause}
	if _, known := l.losses[key]; !known && len(l.losses) >= maxReports {
		key.bucket = ""
	}
	l.losses[key] = loss{l.losses[key].lines + lines, err}
	l.noteGap(bucket, r, err)
	if !l.reporting && l.stopping.Err() == nil { // Close reports the last losses.
		l.reporting = true
		l.tasks.Go(func() {
			for l.report(l.looking) {
				l.pause(reportInterval)
			}
		})
	}
}

// noteGap keeps a loss of lines in memory until the gap is stored in the cluster. The caller holds l.mu.
func (l *Logger) noteGap(bucket string, r *record, err error) {
	limit := maxReports
	if r == nil { // The bucket's setting is unknown, so leave room for the buckets that are known to have a log.
		limit /= 2
	}
	if _, known := l.gaps[bucket]; bucket == "" || !known && len(l.gaps) >= limit {
		return
	}
	gap := Gap{Time: time.Now().UTC(), Error: fmt.Sprintf("%.*s", maxGapError, err)}
	if r != nil {
		gap.Setting = r.version
	}
	l.gaps[strings.Clone(bucket)] = gap
}

// report logs the losses since its last call, and stores the gaps. It reports whether it must be called again.
func (l *Logger) report(ctx context.Context) bool {
	l.mu.Lock()
	losses, gaps := l.losses, maps.Clone(l.gaps)
	again := len(losses)+len(gaps) > 0 && l.stopping.Err() == nil
	l.losses, l.reporting = map[lossKey]loss{}, again
	l.mu.Unlock()
	for key, loss := range losses {
		l.cfg.Log.Warn("lines of an S3 access log were lost", "bucket", key.bucket, "cause", key.cause.String(), "lines", loss.lines, "err", loss.err)
	}
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	// The outage that caused the loss can also make this write fail. The next call then repeats the write.
	if len(gaps) > 0 && l.storage.saveGaps(ctx, gaps) == nil {
		l.mu.Lock()
		maps.DeleteFunc(l.gaps, func(bucket string, gap Gap) bool { return gap == gaps[bucket] })
		l.mu.Unlock()
	}
	return again
}
