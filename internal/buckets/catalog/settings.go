package catalog

import (
	"bytes"
	"context"
	"encoding/xml"
	"io"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
)

// Setting returns a bucket's parsed setting, or nil if it has none. The result is cached, so it may
// miss changes that other servers made within the last second.
func (c *Catalog) Setting(ctx context.Context, bucket string, d *Document) (any, error) {
	return c.settings.Find(ctx, d.Prefix+bucket, c.now(), func(ctx context.Context) (any, error) {
		text, info, err := c.withWitnesses().ReadWithInfo(ctx, bucket, d)
		if err != nil || text == nil {
			return nil, err
		}
		return d.load(bucket, text, string(info.Meta))
	})
}

// Read returns a bucket's setting, or nil if the bucket does not have that setting.
func (c *Catalog) Read(ctx context.Context, bucket string, d *Document) ([]byte, error) {
	text, _, err := c.ReadWithInfo(ctx, bucket, d)
	return text, err
}

// ReadWithInfo is like [Catalog.Read], and also describes the setting's record.
func (c *Catalog) ReadWithInfo(ctx context.Context, bucket string, d *Document) (text []byte, info client.Info, err error) {
	if c.lacks != nil && c.lacks(d.Prefix, bucket) {
		return nil, info, nil
	}
	r, err := c.session.Get(ctx, d.record(bucket), client.GetOptions{})
	if err != nil {
		if foci.KindOf(err) == foci.NotFound {
			return nil, info, nil
		}
		return nil, info, err
	}
	defer r.Close()
	if d.bound {
		if leftover, err := c.isLeftover(ctx, bucket, &r.Info); err != nil || leftover {
			return nil, info, err
		}
	}
	if d.Prefix == reserved.ACL {
		if isPending, err := c.isPending(ctx, bucket); err != nil || isPending {
			return nil, info, err
		}
	}
	text, err = io.ReadAll(r)
	return text, r.Info, err
}

// Store stores a setting of the bucket. It does not check whether the change weakens the bucket; see [Catalog.Apply].
func (c *Catalog) Store(ctx context.Context, bucket string, d *Document, text []byte) error {
	return c.storeAsAdmin(ctx, bucket, d, text, client.PutOptions{})
}

// Version returns the version of a bucket's setting, which is zero if the bucket does not have the setting.
func (c *Catalog) Version(ctx context.Context, bucket string, d *Document) (foci.Version, error) {
	info, err := c.session.Stat(ctx, d.record(bucket))
	if foci.KindOf(err) == foci.NotFound {
		return foci.Version{}, nil
	}
	return info.Version, err
}

// StoreIf is like [Catalog.Store], but fails with PreconditionFailed unless the setting has the given version.
func (c *Catalog) StoreIf(ctx context.Context, bucket string, d *Document, text []byte, v foci.Version) error {
	return c.storeAsAdmin(ctx, bucket, d, text, client.PutOptions{IfAbsent: v.IsZero(), IfVersion: v})
}

func (c *Catalog) storeAsAdmin(ctx context.Context, bucket string, d *Document, text []byte, o client.PutOptions) error {
	author, err := c.adminAuthor(ctx, bucket, d, text)
	if err != nil {
		return err
	}
	return c.store(ctx, bucket, d, text, author.Meta(d.dialect), o)
}

func (c *Catalog) store(ctx context.Context, bucket string, d *Document, text []byte, meta string, o client.PutOptions) error {
	if err := c.pinBucket(ctx, bucket); err != nil {
		return err
	}
	o.Meta = client.Meta([]byte(meta))
	if d.bound {
		marker, err := job.Store{Session: c.session}.Marker(ctx, bucket)
		if err != nil {
			return err
		}
		o.Meta = client.Meta([]byte(marker.String()))
	}
	_, err := c.session.Put(ctx, d.record(bucket), bytes.NewReader(text), int64(len(text)), o)
	c.settings.Forget(d.Prefix + bucket)
	if err == nil && d == Lifecycle {
		_ = job.Store{Session: c.session}.SetLifecycle(ctx, true) // The error is ignored: the rules are stored, and each gateway repeats this call hourly and logs a failure.
	}
	return err
}

// StoreXML stores the XML encoding of v as a setting.
func (c *Catalog) StoreXML(ctx context.Context, bucket string, d *Document, v any) error {
	text, err := xml.Marshal(v)
	if err != nil {
		return s3err.Internal.Because(err)
	}
	return c.Store(ctx, bucket, d, text)
}

// Remove removes a setting if the bucket has it.
func (c *Catalog) Remove(ctx context.Context, bucket string, d *Document) error {
	n := d.record(bucket)
	defer c.settings.Forget(d.Prefix + bucket)
	if _, err := c.session.Stat(ctx, n); err != nil {
		return foci.Except(err, foci.NotFound)
	}
	_, err := c.session.Remove(ctx, n)
	return err
}

// RemoveIf is like [Catalog.Remove], but fails with PreconditionFailed unless the setting has the given version. It does
// nothing if the version is zero.
func (c *Catalog) RemoveIf(ctx context.Context, bucket string, d *Document, v foci.Version) error {
	if v.IsZero() {
		return nil
	}
	defer c.settings.Forget(d.Prefix + bucket)
	_, err := c.session.RemoveIf(ctx, d.record(bucket), client.Condition{IfVersion: v})
	return err
}

// Rules returns a bucket's cached lifecycle rules.
func (c *Catalog) Rules(ctx context.Context, bucket string) ([]s3xml.LifecycleRule, error) {
	v, err := c.Setting(ctx, bucket, Lifecycle)
	rules, _ := v.([]s3xml.LifecycleRule)
	return rules, err
}
