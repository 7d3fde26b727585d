package console

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

// folderPageSize is the number of folders and objects on one page of a folder.
const folderPageSize = 100

// folderQuery selects one page of a folder.
type folderQuery struct {
	Bucket  string
	Prefix  string // Prefix is empty or ends in a slash.
	Filter  string // Filter selects the names in the folder that start with it.
	After   string // After is the last key of the previous page.
	Deleted bool   // Deleted includes the keys whose current version is a delete marker.
}

// folderEntry is one row of a folder.
type folderEntry struct {
	Key      string
	Folder   bool
	Deleted  bool
	Size     int64
	Modified time.Time
	Name     string
	URL      string
}

// list returns one page of the folder, and the value of After for the next page if there is one. Its
// cost does not depend on the size of the bucket, because it neither counts keys nor enters subfolders.
func (q folderQuery) list(ctx context.Context, p *policy, s *client.Session) (entries []folderEntry, next string, err error) {
	if q.Deleted {
		entries, err = q.listWithDeleted(ctx, s, folderPageSize+1)
	} else {
		entries, next, err = q.listCurrent(ctx, p, s)
	}
	if err != nil {
		return nil, "", err
	}
	if len(entries) > folderPageSize {
		entries, next = entries[:folderPageSize], entries[folderPageSize-1].Key
	}
	// An empty object that is named like the folder only marks the folder's existence.
	entries = slices.DeleteFunc(entries, func(e folderEntry) bool { return e.Key == q.Prefix && e.Size == 0 })
	for i := range entries {
		q.label(&entries[i])
	}
	return entries, next, nil
}

// label sets the name and the link of an entry.
func (q folderQuery) label(e *folderEntry) {
	e.Name = cmp.Or(strings.TrimPrefix(e.Key, q.Prefix), e.Key)
	e.URL = objectRef{Name: foci.Name{Bucket: q.Bucket, Key: e.Key}}.URL("object")
	if e.Folder {
		e.URL = folderQuery{Bucket: q.Bucket, Prefix: e.Key, Deleted: q.Deleted}.URL()
	}
}

func (q folderQuery) listCurrent(ctx context.Context, p *policy, s *client.Session) (entries []folderEntry, next string, err error) {
	page, err := p.listPage(ctx, s, q.Bucket, client.ListOptions{Prefix: q.Prefix + q.Filter, Delimiter: "/", After: q.After, Limit: folderPageSize})
	for _, item := range page.Items {
		entries = append(entries, folderEntry{Key: item.Key, Folder: item.Prefix, Size: item.Size, Modified: time.Unix(0, item.Written.Time)})
	}
	return entries, page.Next, err
}

// listWithDeleted lists the current version of each key, even if it is a delete marker. Each listing request continues
// after the last key, so a key with a million versions costs at most one request.
func (q folderQuery) listWithDeleted(ctx context.Context, s *client.Session, limit int) (entries []folderEntry, err error) {
	o := client.ListVersionsOptions{Prefix: q.Prefix + q.Filter, Delimiter: "/", AfterKey: q.After, Limit: limit}
	for listed := limit; listed == limit && len(entries) < limit; {
		listed = 0
		last := ""
		for v, err := range s.ListVersions(ctx, q.Bucket, o) {
			if err != nil {
				return nil, err
			}
			if listed++; v.Key != last {
				entries = append(entries, folderEntry{Key: v.Key, Folder: v.Prefix, Deleted: v.DeleteMarker, Size: v.Size, Modified: v.Created})
			}
			last = v.Key
		}
		o.AfterKey = last
	}
	return entries, nil
}
