package portal

import (
	"net/netip"
	"sync"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"
)

// A client address may have a burst of failureBurst failed logins, and one more after each failureInterval. The other
// constants limit a person's successful logins and new keys, each of which can add a record and audit lines.
const (
	failureBurst    = 10
	failureInterval = 10 * time.Second
	loginBurst      = 30
	loginInterval   = 10 * time.Second
	keyBurst        = 100
	keyInterval     = time.Minute

	maxLimited = 50_000 // maxLimited is the number of keys that a limiter remembers.
)

// limiter is a token bucket for each of the most recently used keys.
type limiter struct {
	burst    int
	interval time.Duration

	mu   sync.Mutex
	full *simplelru.LRU[string, time.Time] // full holds the time at which each token bucket will be full again; guarded by mu.
}

func newLimiter(burst int, interval time.Duration) *limiter {
	full, _ := simplelru.NewLRU[string, time.Time](maxLimited, nil) // The size is positive.
	return &limiter{burst: burst, interval: interval, full: full}
}

// take takes a token and returns 0. If the bucket is empty, take returns the time until the next token.
func (l *limiter) take(key string, now time.Time) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	full, _ := l.full.Get(key)
	if full.Before(now) {
		full = now
	}
	if wait := full.Sub(now) - time.Duration(l.burst-1)*l.interval; wait > 0 {
		return wait
	}
	l.full.Add(key, full.Add(l.interval))
	return 0
}

// refund returns a token. An attempt takes its token in advance, so that concurrent attempts cannot exceed the limit.
func (l *limiter) refund(key string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if full, ok := l.full.Peek(key); ok {
		l.full.Add(key, full.Add(-l.interval))
	}
}

// sourceOf returns the key of a client's address. An IPv6 host usually controls a whole /64 network.
func sourceOf(addr netip.Addr) string {
	if addr.Is6() {
		return netip.PrefixFrom(addr, 64).Masked().String()
	}
	return addr.String()
}
