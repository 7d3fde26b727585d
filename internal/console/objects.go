package console

import (
	"context"
	"net/http"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
)

// bucketSection has the list of buckets, their settings and the object browser. These pages pass object keys only
// in the query of a URL, because browsers resolve ".." in a path, and rewrite the line breaks in a form field.
var bucketSection = section{Name: "buckets", Title: "Buckets", Path: "/buckets", nested: true, audience: everyone}

// bucketListHandlers serves the list of buckets.
type bucketListHandlers struct {
	ui     *renderer
	viewer *viewer
	policy *policy
}

func (h *bucketListHandlers) route(rt *router) { rt.page("/buckets", h.showBucketList) }

const (
	bucketPageSize = 100
	bucketsAtOnce  = 16 // bucketsAtOnce limits the buckets whose policies are read concurrently.
	// usageTimeout keeps a node that hangs from delaying the list of buckets for long.
	usageTimeout = 2 * time.Second
)

// bucketList is one page of the list of buckets.
type bucketList struct {
	Buckets     []listedBucket
	After, Next string
	UsageErr    error // UsageErr is the reason why the sizes are missing.
	Unchecked   bool  // Unchecked reports that not all buckets could be checked, so a public bucket may lack its mark.
	Denied      error // Denied is set if the person may not list the buckets, and must open a bucket by name.
	MayCreate   bool
	HasQuotas   bool // HasQuotas reports whether the page links to the quotas of prefixes.
}

type listedBucket struct {
	client.Bucket
	Counted    bool // Counted reports whether the viewer may see the usage.
	Usage      client.Usage
	OldBytes   int64 // OldBytes is the size of the old versions, if the viewer may see it.
	Public     bool
	Redundancy *bucketlayout.Redundancy // Redundancy is nil if it is not known, or if the bucket is empty.
}

// impatient returns a session whose timeout is shorter than usageTimeout, so that a slow backend does not fail the page's request.
func impatient(c *client.Client) *client.Session {
	return c.Session(client.SessionOptions{Timeout: usageTimeout * 3 / 4})
}

func (h *bucketListHandlers) showBucketList(w http.ResponseWriter, r *http.Request) error {
	ctx := r.Context()
	page := bucketList{After: r.URL.Query().Get("after"), MayCreate: h.policy.mayCreateBuckets(ctx)}
	page.HasQuotas = h.viewer.isAdmin() || len(h.policy.visiblePrefixes(ctx, "", 1)) > 0
	switch s, err := h.policy.grant(ctx, onBucket("ListBuckets", "")); {
	case foci.KindOf(err) == foci.Denied:
		page.Denied = err
	case err != nil:
		return err
	default:
		if err := h.listBuckets(ctx, s, &page); err != nil {
			return err
		}
		var marking sync.WaitGroup
		marking.Go(func() { page.Unchecked = !h.policy.markPublic(ctx, page.Buckets) })
		h.addFigures(ctx, s, &page)
		marking.Wait()
	}
	return h.ui.render(w, r, view{Title: "Buckets", Nav: "buckets", Template: "objects-buckets", Data: &page})
}

func (h *bucketListHandlers) listBuckets(ctx context.Context, s *client.Session, page *bucketList) error {
	for b, err := range s.MatchingBuckets(ctx, []string{"*"}, page.After) {
		if err != nil {
			return err
		}
		if !h.policy.lists(ctx, b.Name) {
			continue
		}
		if len(page.Buckets) == bucketPageSize {
			page.Next = page.Buckets[bucketPageSize-1].Name
			break
		}
		page.Buckets = append(page.Buckets, listedBucket{Bucket: b})
	}
	var eg errgroup.Group
	eg.SetLimit(bucketsAtOnce)
	for i := range page.Buckets {
		b := &page.Buckets[i]
		eg.Go(func() error {
			h.policy.redact(ctx, &b.Bucket)
			b.Counted = b.Export == nil && h.policy.grantUsage(ctx, b.Name, "ListObjectsV2") != nil
			return nil
		})
	}
	return eg.Wait()
}

// addFigures adds the usage and the redundancy to the buckets whose usage the viewer may see.
func (h *bucketListHandlers) addFigures(ctx context.Context, s *client.Session, page *bucketList) {
	var counted []string
	for i := range page.Buckets {
		if b := &page.Buckets[i]; b.Counted {
			counted = append(counted, b.Name)
		}
	}
	if len(counted) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, usageTimeout)
	defer cancel()
	var usages map[string]client.Usage
	var redundancies map[string]bucketlayout.Redundancy
	var reading sync.WaitGroup
	if !h.viewer.restricted() {
		reading.Go(func() { redundancies, _ = bucketlayout.RedundanciesOf(ctx, impatient(s.Client()), counted...) }) // The page shows dashes if this fails.
	}
	usages, page.UsageErr = s.UsagesOf(ctx, counted...)
	reading.Wait()
	if page.UsageErr != nil && h.viewer.restricted() { // The error may name another bucket.
		page.UsageErr = foci.Errorf(foci.KindOf(page.UsageErr), "too few nodes respond")
	}
	for i := range page.Buckets {
		b := &page.Buckets[i]
		if !b.Counted {
			continue
		}
		b.Usage = usages[b.Name]
		if b.Usage.VersionBytes > 0 && h.policy.grantUsage(ctx, b.Name, "ListObjectVersions") != nil {
			b.OldBytes = b.Usage.VersionBytes
		}
		if known, ok := redundancies[b.Name]; ok {
			b.Redundancy = &known
		}
	}
}
