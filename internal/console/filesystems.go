package console

import (
	"context"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/filesys/fsadmin"
	"github.com/foci-store/foci/internal/protocol/rights"
)

const (
	fileSystemInterval = 3 * time.Second // fileSystemInterval is the time between two polls of the file systems.
	fileSystemsAtOnce  = 16
)

// fileSystemCard describes one file system. If Err is set, only Name and Groups are known.
type fileSystemCard struct {
	fsadmin.Summary
	Err error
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
}

func (h *fileSystemHandlers) route(rt *router) {
	h.cards = newSource(h.monitor, fileSystemInterval, h.pollFileSystems)
	rt.fragment("filesystem-list", func(ctx context.Context, _ url.Values) (any, error) { return h.allowedCards(ctx), nil })
	rt.page("/filesystems", func(w http.ResponseWriter, r *http.Request) error {
		return h.ui.render(w, r, view{Title: "File systems", Nav: "filesystems", Template: "filesystems", Data: h.allowedCards(r.Context())})
	})
}

// allowedCards returns the latest cards. If a bucket's policy denies listings, the card of that file system has
// only the name and the error.
func (h *fileSystemHandlers) allowedCards(ctx context.Context) reading[[]*fileSystemCard] {
	all := h.cards.get(ctx)
	all.Value = slices.Clone(all.Value)
	for i, c := range all.Value {
		if err := h.policy.authorizeListing(ctx, "ListObjects", c.Name, ""); err != nil {
			all.Value[i] = &fileSystemCard{Summary: fsadmin.Summary{Name: c.Name}, Err: err}
		}
	}
	return all
}

// pollFileSystems describes the file systems that the credential may read. The layout lists every file
// system, so the buckets need not be listed. A file system that cannot be read does not hide the others.
func (h *fileSystemHandlers) pollFileSystems(ctx context.Context) ([]*fileSystemCard, error) {
	h.monitor.nodes.demand() // Polling the nodes keeps the layout up to date.
	var cards []*fileSystemCard
	var eg errgroup.Group
	eg.SetLimit(fileSystemsAtOnce)
	for _, name := range slices.Sorted(maps.Keys(peer.Of(h.client).Layout().Buckets)) {
		if !h.client.Bucket(name).FileSystem || !h.viewer.rights.Allows(rights.Read, name) {
			continue
		}
		c := new(fileSystemCard)
		cards = append(cards, c)
		eg.Go(func() error {
			c.Summary, c.Err = fsadmin.Summarize(ctx, h.client, name)
			return nil
		})
	}
	_ = eg.Wait() // The goroutines return no errors.
	return slices.DeleteFunc(cards, func(c *fileSystemCard) bool { return foci.KindOf(c.Err) == foci.NotFound }), nil
}
