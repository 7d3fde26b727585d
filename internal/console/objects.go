package console

import (
	"context"
	"net/http"
	"sync"
	"time"

	"github.com/foci-store/foci/client"
)

// bucketSection has the list of buckets, their settings and the object browser. These pages pass object keys only
// in the query of a URL, because browsers resolve ".." in a path, and rewrite the line breaks in a form field.
var bucketSection = section{Name: "buckets", Title: "Buckets", Path: "/buckets", nested: true, audience: everyone}

// bucketListHandlers serves the list of buckets.
type bucketListHandlers struct {
	ui      *renderer
	viewer  *viewer
	client  *client.Client
	session *client.Session
}

func (h *bucketListHandlers) route(rt *router) { rt.page("/buckets", h.showBucketList) }

const (
	bucketPageSize = 100
	// usageTimeout keeps a node that hangs from delaying the list of buckets for long.
	usageTimeout = 2 * time.Second
)

// bucketList is one page of the list of buckets.
type bucketList struct {
	Buckets     []listedBucket
	After, Next string
	UsageErr    error // UsageErr is the reason why the sizes are missing.
}

type listedBucket struct {
	client.Bucket
	Usage      client.Usage
	Redundancy *client.Redundancy // Redundancy is nil if it is not known, or if the bucket is empty.
}

// impatient returns a session whose timeout is shorter than usageTimeout, so that a slow backend does not fail the page's request.
func impatient(c *client.Client) *client.Session {
	return c.Session(client.SessionOptions{Timeout: usageTimeout * 3 / 4})
}

func (h *bucketListHandlers) showBucketList(w http.ResponseWriter, r *http.Request) error {
	page := bucketList{After: r.URL.Query().Get("after")}
	for b, err := range h.session.Buckets(r.Context()) {
		if err != nil {
			return err
		}
		if b.Name <= page.After || h.viewer.hides(b.Name) {
			continue
		}
		if len(page.Buckets) == bucketPageSize {
			page.Next = page.Buckets[bucketPageSize-1].Name
			break
		}
		page.Buckets = append(page.Buckets, listedBucket{Bucket: b})
	}
	ctx, cancel := context.WithTimeout(r.Context(), usageTimeout)
	defer cancel()
	var usages map[string]client.Usage
	var redundancies map[string]client.Redundancy
	var reading sync.WaitGroup
	reading.Go(func() { redundancies, _ = impatient(h.client).Redundancies(ctx) }) // The page shows dashes if this fails.
	usages, page.UsageErr = h.session.Usages(ctx)
	reading.Wait()
	for i := range page.Buckets {
		b := &page.Buckets[i]
		b.Usage = usages[b.Name]
		if known, ok := redundancies[b.Name]; ok {
			b.Redundancy = &known
		}
	}
	return h.ui.render(w, r, view{Title: "Buckets", Nav: "buckets", Template: "objects-buckets", Data: &page})
}
