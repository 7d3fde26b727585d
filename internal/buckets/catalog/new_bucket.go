package catalog

import (
	"cmp"
	"encoding/xml"
	"net/url"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/s3proto/iam"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
)

// NewRecord returns the record that gives a new bucket a setting from an administrator. A setting that is bound to the
// bucket's marker cannot be stored in this way.
func (d *Document) NewRecord(bucket string, text []byte) client.BucketRecord {
	var author iam.Author
	if d == Policy {
		author = rankedByAdmin(bucket, text, nil)
	}
	return client.BucketRecord{Kind: d.Prefix, Data: text, Meta: author.Meta(d.dialect)}
}

// NewRecords returns the records that give a new bucket its tags, its object ownership and its ACL. Each may be empty.
func NewRecords(tags url.Values, ownership string, acl iam.ACL) (records []client.BucketRecord, err error) {
	add := func(d *Document, v any) {
		text, failed := xml.Marshal(v)
		records, err = append(records, d.NewRecord("", text)), cmp.Or(err, failed)
	}
	if len(tags) > 0 {
		add(Tags, s3xml.NewTagging(tags))
	}
	if ownership != "" {
		out := new(s3xml.Ownership)
		out.Rule.ObjectOwnership = ownership
		add(Ownership, out)
	}
	if acl != nil {
		add(ACL, s3xml.NewACL(s3xml.ClusterOwner, iam.WithoutOwner(acl)))
	}
	return records, err
}
