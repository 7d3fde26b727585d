package portal

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/ttlcache"
	"github.com/foci-store/foci/internal/buckets/restoring"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/reserved"
)

const (
	maxCachedSessions = 4096
	maxDelayed        = 10_000 // maxDelayed limits the logouts that wait in memory.
	retryInterval     = 2 * time.Second
	tidyInterval      = time.Hour
	// logoutMargin is how long a logout record is kept after its session has expired. It covers the difference between
	// the nodes' clocks.
	logoutMargin = 24 * time.Hour
)

// logouts holds the sessions that were ended before their expiry. Each has an empty record in the reserved bucket.
type logouts struct {
	peer  *peer.Peer
	store *client.Session
	cache *ttlcache.Map[bool]

	mu      sync.Mutex
	delayed map[string]bool // delayed holds the keys of the records that are not stored yet; guarded by mu.
}

func newLogouts(p *peer.Peer, store *client.Session) *logouts {
	return &logouts{peer: p, store: store, cache: ttlcache.New[bool](maxCachedSessions, reserved.CacheTime), delayed: map[string]bool{}}
}

// logoutPrefix returns the key prefix of the logout records whose sessions expire at the given time. Keys sort by that
// time.
func logoutPrefix(expires time.Time) string {
	return reserved.Logouts + expires.UTC().Format("20060102T150405Z")
}

func logoutKey(s *session) string { return logoutPrefix(s.Expires) + "-" + s.ID }

func logoutRecord(key string) foci.Name { return foci.Name{Bucket: reserved.Bucket, Key: key} }

// has reports whether a session was ended.
func (l *logouts) has(ctx context.Context, s *session, now time.Time) (bool, error) {
	key := logoutKey(s)
	l.mu.Lock()
	delayed := l.delayed[key]
	l.mu.Unlock()
	if delayed {
		return true, nil
	}
	return l.cache.Find(ctx, key, now, func(ctx context.Context) (bool, error) { return l.stored(ctx, key) })
}

func (l *logouts) stored(ctx context.Context, key string) (bool, error) {
	_, err := l.store.Stat(ctx, logoutRecord(key))
	if foci.KindOf(err) == foci.NotFound {
		return false, nil
	}
	return err == nil, err
}

// add ends a session, and reports whether the session had been ended before. If add fails, the session has ended only
// on this node, which keeps trying to store the record.
func (l *logouts) add(ctx context.Context, s *session) (repeated bool, err error) {
	key := logoutKey(s)
	l.mu.Lock()
	delayed := l.delayed[key]
	if len(l.delayed) < maxDelayed {
		l.delayed[key] = true
	}
	l.mu.Unlock()
	existed, err := l.put(ctx, key)
	return delayed || existed, err
}

// put stores a record unless it exists, so that a replayed logout writes nothing.
func (l *logouts) put(ctx context.Context, key string) (existed bool, err error) {
	if l.peer.Layout() == nil {
		return false, errNoLayout
	}
	if existed, err = l.stored(ctx, key); err == nil && !existed {
		_, err = l.store.Put(ctx, logoutRecord(key), strings.NewReader(""), 0, client.PutOptions{})
	}
	if err != nil {
		return false, err
	}
	l.cache.Forget(key)
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.delayed, key)
	return existed, nil
}

// run stores the delayed records and removes the expired records, until ctx ends.
func (l *logouts) run(ctx context.Context, log *slog.Logger) {
	tick := time.NewTicker(retryInterval)
	defer tick.Stop()
	for tidied := time.Now(); ; {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		l.retry(ctx)
		if time.Since(tidied) < tidyInterval || l.peer.Layout() == nil {
			continue
		}
		tidied = time.Now()
		if err := l.tidy(ctx, tidied); err != nil && ctx.Err() == nil {
			log.Warn("cannot remove the records of expired console sessions; will retry", "err", err)
		}
	}
}

// retry stores delayed records until one fails. It returns the number of records that it has not stored.
func (l *logouts) retry(ctx context.Context) int {
	l.mu.Lock()
	keys := slices.Collect(maps.Keys(l.delayed))
	l.mu.Unlock()
	for i, key := range keys {
		if _, err := l.put(ctx, key); err != nil {
			return len(keys) - i
		}
	}
	return 0
}

// close makes a last attempt to store the delayed records, and logs the loss if the attempt fails.
func (l *logouts) close(log *slog.Logger) {
	ctx, cancel := context.WithTimeout(context.Background(), closeGrace)
	defer cancel()
	if lost := l.retry(ctx); lost > 0 {
		log.Warn("the console stops with logouts that it could not store, so their sessions stay valid until they expire; "+
			"to find the people, search the audit log for console.logout lines that have a reason", "logouts", lost)
	}
}

func (l *logouts) tidy(ctx context.Context, now time.Time) error {
	if err := restoring.Refuse(ctx, l.store); err != nil {
		return err
	}
	needed := logoutPrefix(now.Add(-logoutMargin))
	for item, err := range l.store.List(ctx, reserved.Bucket, client.ListOptions{Prefix: reserved.Logouts}) {
		if err != nil || item.Key >= needed {
			return err
		}
		if _, err := l.store.Remove(ctx, logoutRecord(item.Key)); err != nil && foci.KindOf(err) != foci.NotFound {
			return err
		}
	}
	return nil
}
