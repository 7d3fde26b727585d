package console

import (
	"context"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/filesys/fsadmin"
	"github.com/foci-store/foci/internal/protocol/fsformat"
	"github.com/foci-store/foci/internal/protocol/rights"
)

const (
	fileSystemInterval = 3 * time.Second // fileSystemInterval is the time between two polls of the file systems.
	fileSystemsAtOnce  = 16
)

// fileSystemCard describes one file system. If Err is set, only Name and Groups are known.
type fileSystemCard struct {
	fsadmin.Summary
	Err     error
	Planned bool // Planned reports that the cluster chooses the disks.

	Compression client.Compression // Compression is empty if compression is off.
	Usage       client.Usage       // Usage gives the stored size. It is zero if the usage cannot be read.
}

// GroupList formats the file system's groups.
func (c *fileSystemCard) GroupList() string { return layout.GroupList(c.Groups) }

var fileSystemSection = section{Name: "filesystems", Title: "File systems", Path: "/filesystems", audience: everyone}

// fileSystemHandlers serves the list of file systems.
type fileSystemHandlers struct {
	ui      *renderer
	viewer  *viewer
	policy  *policy
	client  *client.Client
	monitor *monitor

	cards *source[[]*fileSystemCard]
	// granted holds the sessions that were granted to the latest page request, by file system name. The poll uses only
	// these sessions.
	granted atomic.Pointer[map[string]*client.Session]
}

func (h *fileSystemHandlers) route(rt *router) {
	h.cards = newSource(h.monitor, fileSystemInterval, h.pollFileSystems)
	rt.fragment("filesystem-list", func(ctx context.Context, _ url.Values) (any, error) { return h.allowedCards(ctx), nil })
	rt.page("/filesystems", func(w http.ResponseWriter, r *http.Request) error {
		return h.ui.render(w, r, view{Title: "File systems", Nav: "filesystems", Template: "filesystems", Data: h.allowedCards(r.Context())})
	})
}

// allowedCards returns the latest cards of the file systems that the viewer may read at present. The layout lists every file
// system, so the buckets need not be listed.
func (h *fileSystemHandlers) allowedCards(ctx context.Context) reading[[]*fileSystemCard] {
	granted := map[string]*client.Session{}
	var undecided []*fileSystemCard
	for _, name := range slices.Sorted(maps.Keys(peer.Of(h.client).Layout().Buckets)) {
		if !h.client.Bucket(name).FileSystem || !h.policy.lists(ctx, name) {
			continue
		}
		switch s, err := h.grantCard(ctx, name); {
		case err == nil:
			granted[name] = s
		case foci.KindOf(err) != foci.Denied:
			undecided = append(undecided, &fileSystemCard{Summary: fsadmin.Summary{Name: name}, Err: err})
		}
	}
	h.granted.Store(&granted)
	all := h.cards.get(ctx)
	all.Value = slices.DeleteFunc(slices.Clone(all.Value), func(c *fileSystemCard) bool { return granted[c.Name] == nil })
	all.Value = append(all.Value, undecided...)
	return all
}

// grantCard returns the session that describes a file system. A card shows the usage, the superblock and the mounts' records.
func (h *fileSystemHandlers) grantCard(ctx context.Context, name string) (*client.Session, error) {
	if !h.viewer.personal && !h.viewer.rights.Allows(rights.Read, name) {
		return nil, foci.Errorf(foci.Denied, "your credential may not read bucket %s", name)
	}
	for _, key := range []string{fsformat.SuperKey, fsformat.SessionPrefix} {
		read := objectRef{Name: foci.Name{Bucket: name, Key: key}}.queryOn("GetObject", client.Info{})
		read.ForSummary = true
		if err := h.policy.check(ctx, read); err != nil {
			return nil, err
		}
	}
	list := onBucket("ListObjectsV2", name)
	list.ForSummary = true
	return h.policy.grant(ctx, list)
}

// pollFileSystems describes the granted file systems. A file system that cannot be read does not hide the others.
func (h *fileSystemHandlers) pollFileSystems(ctx context.Context) ([]*fileSystemCard, error) {
	h.monitor.nodes.demand() // Polling the nodes keeps the layout up to date.
	granted, epoch := *h.granted.Load(), peer.Of(h.client).Layout().Epoch
	var cards []*fileSystemCard
	var eg errgroup.Group
	eg.SetLimit(fileSystemsAtOnce)
	for _, name := range slices.Sorted(maps.Keys(granted)) {
		c := &fileSystemCard{Planned: !peer.Of(h.client).Layout().IsPinned(name)}
		cards = append(cards, c)
		eg.Go(func() error {
			reader := granted[name].Client()
			p := peer.Of(reader)
			_ = p.AwaitLayout(ctx, epoch, p.Now()+pollTimeout) // If this fails, the card shows the earlier quota.
			c.Summary, c.Err = fsadmin.Summarize(ctx, reader, name)
			if c.Err == nil {
				c.Compression = reader.Bucket(name).Compression
				c.Usage, _ = granted[name].Usage(ctx, name) // If this fails, the card omits the stored size.
			}
			return nil
		})
	}
	_ = eg.Wait() // The goroutines return no errors.
	return slices.DeleteFunc(cards, func(c *fileSystemCard) bool { return foci.KindOf(c.Err) == foci.NotFound }), nil
}
