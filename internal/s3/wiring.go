package s3

import (
	"sync"

	"github.com/foci-store/foci/internal/buckets/notification"
	"github.com/foci-store/foci/internal/s3/access"
	"github.com/foci-store/foci/internal/s3/accesslog"
	"github.com/foci-store/foci/internal/s3/buckets"
	"github.com/foci-store/foci/internal/s3/lookup"
	"github.com/foci-store/foci/internal/s3/multipart"
	"github.com/foci-store/foci/internal/s3/objects"
	"github.com/foci-store/foci/internal/s3/objlock"
	"github.com/foci-store/foci/internal/s3/objwrite"
	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/s3/sse"
	"github.com/foci-store/foci/internal/s3/sts"
	"github.com/foci-store/foci/internal/s3/website"
)

// call holds the parts that serve one request, in one allocation. Only the steps before the handler use a
// call. The functions below give each handler only the parts that it needs.
type call struct {
	server  *Server
	req     request.Request
	access  access.Checker
	sse     sse.State
	finder  lookup.Finder
	locks   objlock.Locks
	writer  objwrite.Writer
	sources objwrite.Sources
	site    *website.Site // site is nil unless the request is for a website.
	isSTS   bool          // isSTS reports whether the request is an STS call, whose errors have another format.

	isHealthCheck bool // isHealthCheck reports whether the response is the status of a health check.

	preloads sync.WaitGroup // preloads has the goroutines that [call.preload] has started.
}

func (s *Server) newCall(r request.Request) *call {
	r.Now, r.Log, r.AuditLog = s.cfg.Now, s.cfg.Log, s.cfg.Audit
	c := &call{server: s, req: r}
	c.access = access.NewChecker(&c.req, s.catalog, &s.uploads)
	c.sse = sse.NewState(&c.req, s.catalog)
	c.finder = lookup.Finder{Req: &c.req, Session: s.s, Catalog: s.catalog, Access: &c.access}
	c.locks = objlock.Locks{Req: &c.req, Session: s.s, Catalog: s.catalog, Access: &c.access, Finder: &c.finder}
	c.writer = objwrite.Writer{Req: &c.req, Session: s.s, Catalog: s.catalog, Access: &c.access, SSE: &c.sse, Locks: &c.locks}
	c.sources = objwrite.Sources{Req: &c.req, Catalog: s.catalog, Budget: s.budget, Access: &c.access, SSE: &c.sse, Finder: &c.finder}
	return c
}

// on returns a function that builds a topic's handlers for a request and runs one of them.
func on[T any](topic func(*call) T, run func(T) error) func(*call) error {
	return func(c *call) error { return run(topic(c)) }
}

func objectLocks(c *call) *objlock.Locks { return &c.locks }

func objectReads(c *call) objects.Reads {
	return objects.Reads{
		Req: &c.req, Session: c.server.s, Catalog: c.server.catalog, Budget: c.server.budget,
		Access: &c.access, SSE: &c.sse, Finder: &c.finder, Locks: &c.locks,
	}
}

func objectPuts(c *call) objects.Puts {
	return objects.Puts{Req: &c.req, Catalog: c.server.catalog, Budget: c.server.budget, SSE: &c.sse, Writer: &c.writer}
}

func objectCopies(c *call) objects.Copies {
	return objects.Copies{
		Req: &c.req, Catalog: c.server.catalog,
		Access: &c.access, SSE: &c.sse, Writer: &c.writer, Sources: &c.sources,
	}
}

func objectDeletes(c *call) objects.Deletes {
	return objects.Deletes{
		Req: &c.req, Session: c.server.s, Catalog: c.server.catalog,
		Access: &c.access, Finder: &c.finder, Locks: &c.locks, Throttle: c.throttle,
	}
}

func objectMetadata(c *call) objects.Metadata {
	return objects.Metadata{
		Req: &c.req, Session: c.server.s, Catalog: c.server.catalog, Budget: c.server.budget,
		Access: &c.access, Finder: &c.finder,
	}
}

func objectLists(c *call) objects.Lists {
	return objects.Lists{Req: &c.req, Session: c.server.s, Catalog: c.server.catalog}
}

func multipartUploads(c *call) multipart.Handlers {
	return multipart.Handlers{
		Req: &c.req, Session: c.server.s, Catalog: c.server.catalog, Budget: c.server.budget, Uploads: c.server.uploads, Cleaner: c.server.cleaner,
		Access: &c.access, SSE: &c.sse, Writer: &c.writer, Sources: &c.sources,
	}
}

func bucketHandlers(c *call) buckets.Handlers {
	return buckets.Handlers{Req: &c.req, Session: c.server.s, Catalog: c.server.catalog, Cleaner: c.server.cleaner, Access: &c.access}
}

func bucketSettings(c *call) buckets.Settings {
	return buckets.Settings{Req: &c.req, Catalog: c.server.catalog, Editor: &c.access}
}

func bucketLogging(c *call) accesslog.Handlers {
	return accesslog.Handlers{Req: &c.req, Session: c.server.s, Catalog: c.server.catalog, Access: &c.access, Logger: c.server.accessLog}
}

func bucketNotifications(c *call) buckets.Notifications {
	return buckets.Notifications{Settings: bucketSettings(c), Access: &c.access, Store: notification.Store{Session: c.server.s}}
}

func stsHandlers(c *call) sts.Handlers {
	return sts.Handlers{Req: &c.req, Clients: c.server.cfg.Clients, Admit: c.admit}
}

func bucketCORS(c *call) buckets.CORS {
	return buckets.CORS{Req: &c.req, Catalog: c.server.catalog, Ready: c.server.cfg.Ready}
}
