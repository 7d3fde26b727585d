// Package traffic counts the requests and the bytes of each user and each bucket for the metrics, and their total
// for the console.
//
// Each name becomes a set of time series, so only an authenticated or successful request can add a name, and only for a bucket
// that exists.
//
// The package starts no goroutines. Each table has a lock, which is never held with another lock.
package traffic

import (
	"net/http"
	"strings"
	"sync/atomic"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/foci-store/foci/internal/s3/request"
)

// MaxNames limits the users, and also the buckets, that have counters. A further name replaces the least recently used name.
const MaxNames = 50_000

// Kinds names the kinds of requests. An operation belongs to the kind with which its name begins, except that form
// uploads, copies and part uploads count as "put". The last kind covers all remaining operations.
var Kinds = [...]string{"get", "head", "put", "list", "delete", "other"}

// kindOf returns an index into [Kinds].
func kindOf(operation string) int {
	switch operation {
	case "PostObject", "CopyObject", "UploadPart", "UploadPartCopy":
		operation = "Put"
	}
	for i, kind := range Kinds {
		if len(operation) >= len(kind) && strings.EqualFold(operation[:len(kind)], kind) {
			return i
		}
	}
	return len(Kinds) - 1
}

// Counts holds the counters of one user or bucket.
type Counts struct {
	Requests                   [len(Kinds)]atomic.Int64
	ClientErrors, ServerErrors atomic.Int64 // ClientErrors counts the statuses 4xx, and ServerErrors the statuses 5xx.
	Received, Sent             atomic.Int64
}

// Result describes how a request has ended.
type Result struct {
	Status         int
	Received, Sent int64 // Received and Sent are the sizes of the two bodies.
}

func (c *Counts) add(operation string, r Result) {
	c.Requests[kindOf(operation)].Add(1)
	switch {
	case r.Status >= http.StatusInternalServerError:
		c.ServerErrors.Add(1)
	case r.Status >= http.StatusBadRequest:
		c.ClientErrors.Add(1)
	}
	c.Received.Add(r.Received)
	c.Sent.Add(r.Sent)
}

// Table holds counters by name.
type Table struct{ all *lru.Cache[string, *Counts] }

// Each calls visit for every name.
func (t Table) Each(visit func(name string, c *Counts)) {
	if t.all == nil {
		return
	}
	for _, name := range t.all.Keys() {
		if c, found := t.all.Peek(name); found {
			visit(name, c)
		}
	}
}

// Prune removes the counters of the names that the list function does not return. A name that appears during the call
// stays.
func (t Table) Prune(list func() (map[string]bool, error)) error {
	if t.all == nil || t.all.Len() == 0 {
		return nil
	}
	counted := t.all.Keys()
	exists, err := list()
	if err != nil {
		return err
	}
	for _, name := range counted {
		if !exists[name] {
			t.all.Remove(name)
		}
	}
	return nil
}

// add counts a request. For a new name, it does so only if mayCreate returns true.
func (t Table) add(name, operation string, r Result, mayCreate func() bool) {
	c, found := t.all.Get(name)
	if !found {
		if name == "" || !mayCreate() {
			return
		}
		c = new(Counts)
		if other, found, _ := t.all.PeekOrAdd(strings.Clone(name), c); found { // A substring would keep the request's headers alive.
			c = other
		}
	}
	c.add(operation, r)
}

// Counters holds the counters of a node. It is safe for concurrent use. The zero value counts only the total.
type Counters struct {
	Total          Counts
	Users, Buckets Table
}

// New returns counters that also count each user and each bucket.
func New() *Counters {
	users, _ := lru.New[string, *Counts](MaxNames) // New fails only for a size below 1.
	buckets, _ := lru.New[string, *Counts](MaxNames)
	return &Counters{Users: Table{users}, Buckets: Table{buckets}}
}

// Record counts a finished request. It calls bucketExists only for a bucket without counters. A nil receiver counts nothing.
func (c *Counters) Record(q *request.Request, r Result, bucketExists func() bool) {
	if c == nil {
		return
	}
	c.Total.add(q.Operation(), r)
	if c.Users.all == nil {
		return
	}
	isKnown := q.Verified && q.Client != nil
	if isKnown {
		c.Users.add(q.Client.Name, q.Operation(), r, func() bool { return true })
	}
	// After a server error, a lookup would add to the overload, or would wait for the missing quorum again.
	mayLookUp := r.Status < http.StatusBadRequest || isKnown && r.Status < http.StatusInternalServerError
	c.Buckets.add(q.Bucket, q.Operation(), r, func() bool { return mayLookUp && bucketExists() })
}
