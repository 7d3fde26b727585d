package console

import (
	"context"
	"net/http"
	"sync"
	"time"

	"github.com/foci-store/foci/client"
)

// routeBuckets registers the list of buckets and the object browser. Keys travel only in the query of
// a URL: browsers resolve ".." in a path, and rewrite the line breaks in a form field.
func (s *Server) routeBuckets() {
	s.page("/buckets", s.showBucketList)
	s.page("/buckets/browse", s.showFolder)
	s.action("/buckets/open", s.openFolder)
	s.page("/buckets/object", s.showObject)
	s.stream("GET /buckets/download", s.downloadObject)
	s.stream("GET /buckets/image", s.serveImage)
	s.page("/buckets/upload", s.checkUpload)
	s.stream("POST /buckets/upload", s.uploadObject)
	s.action("/buckets/delete", s.deleteObject)
	s.action("/buckets/delete-version", s.deleteObjectVersion)
	s.action("/buckets/restore", s.restoreVersion)
	s.action("/buckets/undelete", s.undeleteObject)
	s.action("/buckets/share", s.shareObject)
}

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
func (s *Server) impatient() *client.Session {
	return s.client.Session(client.SessionOptions{Timeout: usageTimeout * 3 / 4})
}

func (s *Server) showBucketList(w http.ResponseWriter, r *http.Request) error {
	page := bucketList{After: r.URL.Query().Get("after")}
	for b, err := range s.session.Buckets(r.Context()) {
		if err != nil {
			return err
		}
		if b.Name <= page.After || s.hides(b.Name) {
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
	reading.Go(func() { redundancies, _ = s.impatient().Redundancies(ctx) }) // The page shows dashes if this fails.
	usages, page.UsageErr = s.session.Usages(ctx)
	reading.Wait()
	for i := range page.Buckets {
		b := &page.Buckets[i]
		b.Usage = usages[b.Name]
		if known, ok := redundancies[b.Name]; ok {
			b.Redundancy = &known
		}
	}
	return s.render(w, r, view{Title: "Buckets", Nav: "buckets", Template: "objects-buckets", Data: &page})
}
