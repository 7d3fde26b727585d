package bucketadmin

import (
	"cmp"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/erasure"
)

// Preview describes a bucket with the groups, the erasure code and the compression that a creation would give it.
func Preview(cl *client.Client, name string, o *client.BucketOptions) client.Bucket {
	requested, _ := layout.ParseErasure(o.Erasure) // The creation reports an invalid code.
	l, n := peer.Of(cl).Layout(), &layout.NewBucket{Name: name, Groups: o.Groups, Erasure: requested, Replicas: o.Replicas}
	_ = l.ChooseGroups(n) // The creation reports this error too.
	b, p := cl.Bucket(name), l.PlacementFor(n)
	b.Compression = client.Compression(l.CompressionFor(layout.Compression(o.Compression)))
	if len(p.Groups) > 0 {
		b.Groups, b.FixedReplicas, b.Automatic = p.Groups, o.Replicas > 0, l.IsAutomatic() && len(o.Groups) == 0
	}
	b.Erasure = nil
	if p.IsCoded() {
		size := cmp.Or(o.ErasureMinSize, int64(erasure.DefaultMinSize(p.Code, o.FileSystem)))
		b.Erasure = &client.BucketErasure{Code: p.Code.String(), State: "coding", MinSize: size}
	}
	return b
}
