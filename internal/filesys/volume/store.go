package volume

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/buffer"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/protocol/fsformat"
	"github.com/foci-store/foci/internal/protocol/wire"
)

const (
	// requestTimeout is used instead of the client's timeout if that timeout is disabled or longer. The machine retries
	// a failed request, but would wait forever for one that never ends.
	requestTimeout = 30 * time.Second
	// maxObject bounds the memory for one object. It is far above the size of any valid object.
	maxObject = 256 << 20
	// maxFetches is how many block ranges are fetched at a time.
	maxFetches = 32
	// warnInterval is the minimum time between two log messages about failed requests.
	warnInterval = 10 * time.Second
)

// store performs requests on a file system's bucket.
type store struct {
	bucket      string
	incarnation foci.Version // See [Volume.Incarnation].
	origin      string       // See [Volume.Origin].
	log         *slog.Logger
	owner       *Volume // owner is the volume that Open has returned. Its views share the store.
	// The fields data, accepted and metadata are views of one session. Each has a different write priority.
	data, accepted, metadata *client.Session
	fetches                  chan struct{} // fetches is a semaphore. It limits only block fetches, because the machine limits its own requests.
	disk                     diskTier
	offline                  Objects // offline, if not nil, replaces the sessions.

	requests, failures atomic.Uint64
	fetched, stored    atomic.Uint64
	last               atomic.Pointer[error]     // last is the error of the last failed request.
	warned             atomic.Pointer[time.Time] // warned is when a failure was last logged.
}

func newStore(c *client.Client, bucket string, incarnation foci.Version, log *slog.Logger) *store {
	log = cmp.Or(log, slog.New(slog.DiscardHandler)).With("bucket", bucket)
	s := session(c)
	return &store{
		bucket: bucket, incarnation: incarnation, log: log, metadata: s,
		data:     peer.With(s, peer.Options{FileSystem: wire.AccessData}),
		accepted: peer.With(s, peer.Options{FileSystem: wire.AccessAccepted}),
		fetches:  make(chan struct{}, maxFetches),
	}
}

// session returns a session for a file system's metadata.
func session(c *client.Client) *client.Session {
	s := peer.With(c.Session(client.SessionOptions{}), peer.Options{FileSystem: wire.AccessMetadata})
	if timeout := s.Options().Timeout; timeout < 0 || timeout > requestTimeout {
		return s.With(client.SessionOptions{Timeout: requestTimeout})
	}
	return s
}

func (s *store) name(key string) foci.Name { return foci.Name{Bucket: s.bucket, Key: key} }

// perform carries out one request of the machine.
func (s *store) perform(ctx context.Context, r *mount.Request, check sizeCheck) mount.Response {
	if s.offline != nil {
		return s.performOffline(ctx, r)
	}
	var response mount.Response
	var err error
	switch r.Kind {
	case mount.Get:
		response, err = s.get(ctx, r, check)
	case mount.GetLocal:
		return s.getLocal(r)
	case mount.Stat:
		var info client.Info
		info, err = s.metadata.Stat(ctx, s.name(r.Key))
		response.Size = int(info.Size)
	case mount.Put, mount.Swap:
		response.Version, err = s.put(ctx, r)
	case mount.Remove:
		session := peer.With(s.metadata, peer.Options{Order: r.Order})
		response.Version, err = session.RemoveIf(ctx, s.name(r.Key), client.Condition{IfVersion: r.Version})
	case mount.List:
		response, err = s.list(ctx, r)
	case mount.Await:
		response.Version, err = s.await(ctx, r)
	default:
		err = foci.Errorf(foci.Invalid, "request kind %d is unknown", r.Kind)
	}
	status := s.finish(ctx, r, err)
	if status != mount.OK {
		response = mount.Response{}
	}
	response.Status = status
	return response
}

func (s *store) get(ctx context.Context, r *mount.Request, check sizeCheck) (mount.Response, error) {
	revalidates := !r.Version.IsZero()
	if revalidates || s.mayHavePage(r.Key) {
		info, err := s.metadata.Stat(ctx, s.name(r.Key))
		if err != nil || info.Version == r.Version {
			return mount.Response{Version: info.Version, Unchanged: true}, err
		}
		if !revalidates {
			if page := s.cachedPage(r.Key, info.Version); page != nil {
				return mount.Response{Data: page, Version: info.Version}, nil
			}
		}
	}
	data, info, err := getWithInfo(ctx, s.metadata, s.name(r.Key), check)
	if err == nil && !revalidates { // The many versions of a busy page would evict other content.
		s.keepPage(r.Key, &info, data)
	}
	response := mount.Response{Data: data, Version: info.Version}
	if r.Key == fsformat.SuperKey {
		response.Origin = machineOrigin(&info)
	}
	return response, err
}

// getObject reads a whole object.
func getObject(ctx context.Context, s *client.Session, n foci.Name, check sizeCheck) ([]byte, foci.Version, error) {
	data, info, err := getWithInfo(ctx, s, n, check)
	return data, info.Version, err
}

func getWithInfo(ctx context.Context, s *client.Session, n foci.Name, check sizeCheck) ([]byte, client.Info, error) {
	r, err := s.Get(ctx, n, client.GetOptions{})
	if err != nil {
		return nil, client.Info{}, err
	}
	defer r.Close()
	if err := check(n, r.Size); err != nil {
		return nil, r.Info, err
	}
	data := make([]byte, r.Size)
	return data, r.Info, readFull(r, data)
}

// readFull fills p from an object that was found. If the object has been replaced since then, the error must not
// suggest that the object does not exist.
func readFull(r *client.Reader, p []byte) error {
	_, err := io.ReadFull(r, p)
	if foci.KindOf(err) == foci.NotFound {
		return foci.Errorf(foci.Gone, "%s changed during the read: %w", r.Name, err)
	}
	return err
}

func (s *store) put(ctx context.Context, r *mount.Request) (foci.Version, error) {
	session := s.metadata
	switch r.Priority {
	case mount.Normal:
		session = s.data
	case mount.Accepted:
		session = s.accepted
	}
	var o client.PutOptions
	if r.Kind == mount.Swap {
		o.IfVersion, o.IfAbsent = r.Version, r.Version.IsZero()
	}
	session = peer.With(session, peer.Options{Order: r.Order})
	result, err := session.Put(ctx, s.name(r.Key), bytes.NewReader(r.Data), int64(len(r.Data)), o)
	return result.Version, err
}

func (s *store) list(ctx context.Context, r *mount.Request) (listing mount.Response, err error) {
	for item, err := range s.metadata.List(ctx, s.bucket, client.ListOptions{Prefix: r.Key, After: r.After, Limit: r.Limit}) {
		if err != nil {
			return listing, err
		}
		listing.Keys, listing.Versions = append(listing.Keys, item.Key), append(listing.Versions, item.Version)
	}
	return listing, nil
}

// await waits for a change.
func (s *store) await(ctx context.Context, r *mount.Request) (foci.Version, error) {
	wait, cancel := context.WithTimeout(ctx, r.Wait)
	defer cancel()
	version, err := s.metadata.Await(wait, s.name(r.Key), r.Version)
	if foci.KindOf(err) == foci.Canceled && ctx.Err() == nil {
		return r.Version, nil
	}
	return version, err
}

// fetch reads the bytes of a block from start to end, or to the end of the block if that comes first.
func (s *store) fetch(ctx context.Context, block fsformat.BlockID, start, end int) (*buffer.Buffer, *client.Info, mount.Status) {
	s.fetches <- struct{}{}
	defer func() { <-s.fetches }()
	if s.offline != nil {
		data, status := s.fetchOffline(ctx, block)
		return data, nil, status
	}
	request := mount.Request{Kind: mount.Get, Key: block.Key()}
	r, err := s.accepted.Get(ctx, s.name(request.Key), client.GetOptions{Offset: int64(start), Length: int64(end - start)})
	if foci.KindOf(err) == foci.Invalid && start > 0 {
		err = foci.Errorf(foci.Corrupt, "the block is shorter than its file says: %w", err)
	}
	if err != nil {
		return nil, nil, s.finish(ctx, &request, err)
	}
	defer r.Close()
	data := buffer.Tight(int(min(r.Size, int64(end))) - start)
	if status := s.finish(ctx, &request, readFull(r, data.B)); status != mount.OK {
		data.Free()
		return nil, nil, status
	}
	s.fetched.Add(uint64(len(data.B)))
	// A restored file system may have another block of the same name, which must not be cached.
	if status := s.owner.vouch(ctx, r.Version); status != mount.OK {
		data.Free()
		return nil, nil, status
	}
	return data, &r.Info, mount.OK
}

// finish counts and logs the result of a request, and returns its status.
func (s *store) finish(ctx context.Context, r *mount.Request, err error) mount.Status {
	s.requests.Add(1)
	status := statusOf(r, err)
	if status != mount.OK && status != mount.NotFound && status != mount.Conflict && ctx.Err() == nil {
		s.failed(r.Key, err)
	}
	return status
}

// failed records a failure, and logs it unless another one was logged recently.
func (s *store) failed(key string, err error) {
	s.failures.Add(1)
	s.last.Store(&err)
	now, warned := time.Now(), s.warned.Load()
	if (warned == nil || now.Sub(*warned) >= warnInterval) && s.warned.CompareAndSwap(warned, &now) {
		s.log.Warn("a request of the file system failed", "key", key, "error", err)
	}
}

// lastError returns the error of the last failed request, or nil.
func (s *store) lastError() error {
	if err := s.last.Load(); err != nil {
		return *err
	}
	return nil
}

// statusOf translates the result of a request for the machine. Any temporary or unknown error becomes
// Unavailable: the machine then assumes nothing and retries.
func statusOf(r *mount.Request, err error) mount.Status {
	if err == nil {
		return mount.OK
	}
	kind := foci.KindOf(err)
	switch {
	case kind == foci.NotFound && (r.Kind == mount.Get || r.Kind == mount.Stat):
		return mount.NotFound
	case kind == foci.PreconditionFailed:
		return mount.Conflict
	case kind == foci.Denied:
		return mount.Denied
	case isRefused(r, err, foci.ErrQuotaExceeded):
		return mount.OverQuota
	case isRefused(r, err, foci.ErrNoSpace):
		return mount.NoSpace
	case IsDamaged(err):
		return mount.Damaged
	}
	return mount.Unavailable
}

// isRefused reports whether a write failed because replicas refused it with the given cause.
//
// For a block of normal priority, a refusal by one replica is enough, because the machine merely retries the block with
// a higher priority. For any other write, a refusal makes the machine fail calls, so the replicas that refused must be
// enough to rule out a quorum.
func isRefused(r *mount.Request, err, cause error) bool {
	if !errors.Is(err, cause) {
		return false
	}
	replicas, ok := errors.AsType[foci.Replicas](err)
	if !ok || r.Kind == mount.Put && r.Priority == mount.Normal {
		return true
	}
	refused := 0
	for _, replica := range replicas {
		if errors.Is(replica.Err, cause) {
			refused++
		}
	}
	return 2*refused >= len(replicas)
}

// IsDamaged reports whether an error of the client means that an object has no intact copy. The client
// usually gives such an error the kind NoQuorum.
func IsDamaged(err error) bool {
	kind := foci.KindOf(err)
	return kind == foci.Corrupt || kind == foci.NoQuorum && isCorruptEverywhere(err)
}

// isCorruptEverywhere reports whether all replicas responded, and every existing copy is damaged.
func isCorruptEverywhere(err error) bool {
	replicas, _ := errors.AsType[foci.Replicas](err)
	for _, replica := range replicas {
		if kind := foci.KindOf(replica.Err); kind != foci.Corrupt && kind != foci.NotFound {
			return false
		}
	}
	return errors.Is(replicas, foci.Corrupt)
}
