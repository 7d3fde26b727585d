// Package throttle stores the rate limits of users, roles and buckets, and finds the limits that apply to a request.
// Package limit enforces them. The package starts no goroutines and has no locks of its own.
//
// A server that serves content takes these steps for each request:
//
//  1. Authenticate and authorize the request, so that a refused request is not charged to any allowance.
//  2. Call [Throttle.Admit].
//  3. To transfer content, call [limit.Pass.Await], and then [limit.Pass.Reader] or [limit.Pass.Writer].
//  4. Call [limit.Pass.Done].
package throttle

import (
	"context"
	"strings"
	"sync"

	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/s3/limit"
)

// Throttle admits the requests of one server. It is safe for concurrent use.
type Throttle struct {
	// Catalog caches each limit, and the absence of a limit, for a second.
	Catalog *catalog.Catalog
	Rates   *limit.Rates
}

// strangers is the holder of a bucket's second allowance. Anonymous requests and links from the command "foci share"
// use that allowance, so they cannot use up the allowance of the bucket's users.
const strangers = "anonymous"

// Admit charges an authorized request to the limits of its user, its roles and its bucket, or fails with SlowDown. The
// bucket is empty if the request names none. The pass is nil if no limit applies.
func (t Throttle) Admit(ctx context.Context, c *account.Client, bucket string) (*limit.Pass, error) {
	return t.AdmitCopy(ctx, c, bucket, "")
}

// AdmitCopy is like [Throttle.Admit], and also charges the bucket of a copy's source unless the source argument is
// empty.
func (t Throttle) AdmitCopy(ctx context.Context, c *account.Client, bucket, source string) (*limit.Pass, error) {
	var rules []limit.Rule
	var failed error
	add := func(s Subject, holder string) {
		if s.Name == "" || failed != nil {
			return
		}
		var found any
		found, failed = t.Catalog.Setting(ctx, s.Name, documents[s.Kind])
		if l, ok := found.(Limit); ok {
			// A substring would keep the request's headers alive.
			a := limit.Account{Kind: string(s.Kind), Name: strings.Clone(s.Name), Holder: holder}
			rules = append(rules, limit.Rule{Account: a, Requests: l.Requests, Bytes: l.Bytes})
		}
	}
	id := &c.Identity
	if id.Derived == "" { // A derived pair has no record, and so no limit.
		add(Subject{User, id.User}, "")
	}
	for _, role := range id.Roles {
		add(Subject{Role, role.Name}, id.Owner())
	}
	holder := ""
	if id.User == "" && id.Provider == "" {
		holder = strangers
	}
	add(Subject{Bucket, bucket}, holder)
	if source != bucket {
		add(Subject{Bucket, source}, holder)
	}
	if failed != nil {
		return nil, failed
	}
	return t.Rates.Admit(ctx, rules)
}

// Preload starts goroutines in wg that cache the limits which [Throttle.Admit] needs for a client and a bucket.
// They ignore errors.
func (t Throttle) Preload(ctx context.Context, wg *sync.WaitGroup, id *account.Identity, bucket string) {
	load := func(kind Kind, name string) {
		wg.Go(func() { _, _ = t.Catalog.Setting(ctx, name, documents[kind]) })
	}
	if id.Derived == "" && id.User != "" {
		load(User, id.User)
	}
	for _, role := range id.Roles {
		load(Role, role.Name)
	}
	load(Bucket, bucket)
}
