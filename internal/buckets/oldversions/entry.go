package oldversions

import (
	"context"
	"encoding/hex"
	"iter"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/buckets/upload"
	"github.com/foci-store/foci/internal/protocol/reserved"
)

const records = reserved.Versions

// The kinds of records, stored as the last character of a record's name. Other content has "v".
const (
	null       = "n" // content that was written without versioning
	marker     = "m"
	nullMarker = "z"
)

// last is the greatest character that a key can contain.
const last = "\U0010ffff"

// Entry is an earlier version, or a delete marker.
type Entry struct {
	client.Item           // Item is the record's listing entry.
	Object      foci.Name // Object is the object that this is a version of.
	Version     foci.Version
	Null        bool
	Marker      bool
}

// ID returns the S3 version ID.
func (e *Entry) ID() string {
	if e.Null {
		return string(client.NullVersion)
	}
	return e.Version.String()
}

// Written returns when the version was created.
func (e *Entry) Written() time.Time { return time.Unix(0, e.Version.Time) }

// Record returns the name of the record that holds the version's content.
func (e *Entry) Record() foci.Name { return foci.Name{Bucket: upload.Reserved, Key: e.Key} }

// parse reads the name of a record.
func parse(bucket string, item client.Item) (*Entry, error) {
	key, id, ok := upload.Split(item.Key[len(records)+len(bucket)+1:])
	var b [16]byte
	if ok = ok && len(id) == 2*len(b)+1; ok {
		_, err := hex.Decode(b[:], []byte(id[:2*len(b)]))
		ok = err == nil
	}
	if !ok {
		return nil, foci.Errorf(foci.Corrupt, "%q is not a valid version record", foci.Clip(item.Key))
	}
	for i := range b {
		b[i] = ^b[i]
	}
	kind := id[len(id)-1:]
	return &Entry{
		Item: item, Object: foci.Name{Bucket: bucket, Key: key}, Version: foci.VersionFromBytes(b),
		Null: kind == null || kind == nullMarker, Marker: kind == marker || kind == nullMarker,
	}, nil
}

// List yields the records of objects whose keys begin with prefix, by key and newest first. It starts
// after all records of the given key, or at the beginning if that key is empty.
func (s Store) List(ctx context.Context, bucket, prefix, after string) iter.Seq2[*Entry, error] {
	var from upload.Position
	if n := (foci.Name{Bucket: bucket, Key: after}); after != "" {
		from = upload.Position{Object: n, Record: upload.Record(records, n, "").Key + last}
	}
	return upload.InKeyOrder(records, from,
		func(after string) iter.Seq2[*Entry, error] {
			return s.list(ctx, bucket, prefix, upload.From(records, bucket, prefix), after)
		},
		func(e *Entry) upload.Position { return upload.Position{Object: e.Object, Record: e.Key} })
}

// Of yields the recorded versions and delete markers of an object, newest first.
func (s Store) Of(ctx context.Context, n foci.Name) iter.Seq2[*Entry, error] {
	return func(yield func(*Entry, error) bool) {
		for e, err := range s.list(ctx, n.Bucket, n.Key, upload.Record(records, n, "").Key, "") {
			if (err != nil || e.Object == n) && !yield(e, err) {
				return
			}
		}
	}
}

func (s Store) list(ctx context.Context, bucket, prefix, records, after string) iter.Seq2[*Entry, error] {
	return func(yield func(*Entry, error) bool) {
		for item, err := range s.Session.List(ctx, upload.Reserved, client.ListOptions{Prefix: records, After: after, Meta: true}) {
			if item.Removed {
				continue
			}
			var e *Entry
			if err == nil {
				e, err = parse(bucket, item)
			}
			if err == nil && e.Object.Key == "" { // The key was truncated in the record's name.
				e.Object.Key = string(objmeta.Decode(item.Meta).Key)
			}
			if err != nil {
				yield(nil, err)
				return
			}
			if strings.HasPrefix(e.Object.Key, prefix) && e.Object.Key != "" && !yield(e, nil) {
				return
			}
		}
	}
}
