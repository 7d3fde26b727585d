package objmeta

import (
	"context"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

// Rewrite marks a write that stored unversioned content again, with other attributes. In the log, such a write looks like
// a put. Notification rules and mirrors use the marker to see that the content is not new.
//
// Clients copy metadata to other content, so a marker is trusted only if its write directly follows the version in the
// marker's Of field. Any writer can still forge a marker, so a caller must also compare the content if trusting a
// forged marker could lose content.
type Rewrite struct {
	Of      string `json:"of"`      // Of is the version that the write replaced.
	Content string `json:"content"` // Content is the write that first stored the content.
	Size    int64  `json:"size"`    // Size is the stored size, which an append changes.
}

// LineageRoom is the part of the metadata limit that a conditional put may need for itself.
const LineageRoom = 512

// EncodeRewrite encodes the changed attributes of the unversioned object that info describes. The object keeps its
// modification time. The caller must store the same content with the returned metadata, on the condition that the
// object is unchanged.
func (a *Attributes) EncodeRewrite(ctx context.Context, s *client.Session, info *client.Info) ([]byte, error) {
	a.KeepAge(info)
	a.Rewrite = nil
	if info.Appends > 0 {
		a.Size = new(info.Size) // Without a marker, only Size lets [Of] detect the next conditional append.
		return a.EncodeChanged()
	}
	o, err := s.StatChange(ctx, info.Name.Bucket, client.Change{Key: info.Name.Key})
	if err != nil {
		return nil, err
	}
	marked := *a
	marked.Rewrite = &Rewrite{Of: o.Version.Cursor.String(), Content: ContentWrite(&o).String(), Size: o.Version.Size}
	meta, err := marked.EncodeChanged()
	if err != nil || len(meta) > foci.MaxMetaLen-LineageRoom { // The client's attributes take precedence.
		return a.EncodeChanged()
	}
	return meta, nil
}

// ContentWrite returns the write that first stored the present content of an unversioned object, according to the object's
// metadata. The later writes claim to have changed only the attributes.
func ContentWrite(o *client.ChangeOutcome) foci.Version {
	v, a := &o.Version, Decode(o.Version.Meta)
	// Earlier also lists Newest and the later ballots, if a compare-and-set has confirmed Newest.
	n, _ := slices.BinarySearchFunc(o.Earlier, o.Newest, foci.Version.Compare)
	if n == 0 || v.Written != v.Cursor {
		return o.Newest
	}
	previous := o.Earlier[n-1]
	if r := a.Rewrite; r != nil && r.Of == previous.String() && r.Size == v.Size {
		if content, err := foci.ParseVersion(r.Content); err == nil && !previous.Less(content) {
			return content
		}
	}
	if a.Written == previous.Time && a.Size != nil && *a.Size == v.Size { // The first rewrite of an upload needs no marker.
		return previous
	}
	return o.Newest
}
