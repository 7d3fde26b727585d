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

func (s *Server) routeFileSystems() {
	all := newSource(s.monitor, fileSystemInterval, s.pollFileSystems)
	s.fragment("filesystem-list", func(ctx context.Context, _ url.Values) (any, error) { return s.allowedCards(ctx, all.get(ctx)), nil })
	s.page("/filesystems", func(w http.ResponseWriter, r *http.Request) error {
		return s.render(w, r, view{Title: "File systems", Nav: "filesystems", Template: "filesystems", Data: s.allowedCards(r.Context(), all.get(r.Context()))})
	})
}

// allowedCards replaces the description of each file system whose bucket has a policy that denies listings.
func (s *Server) allowedCards(ctx context.Context, all reading[[]*fileSystemCard]) reading[[]*fileSystemCard] {
	all.Value = slices.Clone(all.Value)
	for i, c := range all.Value {
		if err := s.authorizeListing(ctx, "ListObjects", c.Name, ""); err != nil {
			all.Value[i] = &fileSystemCard{Summary: fsadmin.Summary{Name: c.Name}, Err: err}
		}
	}
	return all
}

// pollFileSystems describes the file systems that the credential may read. The layout lists every file
// system, so the buckets need not be listed. A file system that cannot be read does not hide the others.
func (s *Server) pollFileSystems(ctx context.Context) ([]*fileSystemCard, error) {
	s.monitor.nodes.demand() // Polling the nodes keeps the layout up to date.
	var cards []*fileSystemCard
	var eg errgroup.Group
	eg.SetLimit(fileSystemsAtOnce)
	for _, name := range slices.Sorted(maps.Keys(peer.Of(s.client).Layout().Buckets)) {
		if !s.client.Bucket(name).FileSystem || !s.rights.Allows(rights.Read, name) {
			continue
		}
		c := new(fileSystemCard)
		cards = append(cards, c)
		eg.Go(func() error {
			c.Summary, c.Err = fsadmin.Summarize(ctx, s.client, name)
			return nil
		})
	}
	_ = eg.Wait() // The goroutines return no errors.
	return slices.DeleteFunc(cards, func(c *fileSystemCard) bool { return foci.KindOf(c.Err) == foci.NotFound }), nil
}
