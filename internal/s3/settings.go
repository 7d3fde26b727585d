package s3

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/xml"
	"io"
	"net/http"
	"net/url"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/s3/iam"
	"github.com/foci-store/foci/internal/s3/objmeta"
	"github.com/foci-store/foci/internal/s3/s3err"
	"github.com/foci-store/foci/internal/s3/s3xml"
)

// document is a type of bucket setting. A setting is stored as the text that the client sent.
type document struct {
	kind    string // kind is the key prefix of the setting's records.
	read    func(bucket string, text []byte) (any, error)
	missing *s3err.Fault // missing is the error if a bucket lacks the setting.
	status  int          // status is the HTTP status of a successful put.
	media   string       // media is the content type; empty means XML.

	// readStored, if not nil, is used instead of the read field to parse a stored setting, because
	// an earlier release may have accepted the setting with fewer checks.
	// dialect is the value of the dialect field in the release that stored the setting.
	readStored func(bucket string, text []byte, dialect string) (any, error)
	// dialect is stored as the metadata of the setting's record.
	dialect string
	// trim, unless nil, normalizes a valid text before it is stored.
	trim func(text []byte) []byte
}

var (
	corsDocument = &document{kind: reserved.CORS, missing: s3err.NoSuchCORS, status: http.StatusOK, read: func(_ string, text []byte) (any, error) {
		if err := s3xml.CheckCORSElements(bytes.NewReader(text)); err != nil {
			return nil, err
		}
		return s3xml.ReadCORS(bytes.NewReader(text))
	}, readStored: func(_ string, text []byte, _ string) (any, error) {
		return s3xml.ReadCORS(bytes.NewReader(text))
	}}
	tagsDocument = &document{kind: reserved.Tags, missing: s3err.NoSuchTagSet, status: http.StatusNoContent, read: func(_ string, text []byte) (any, error) {
		tags, err := s3xml.ReadTagging(bytes.NewReader(text))
		if err != nil {
			return nil, err
		}
		return tags, checkBucketTags(tags)
	}}
	lifecycleDocument = &document{kind: reserved.Lifecycle, missing: s3err.NoSuchLifecycle, status: http.StatusOK, read: func(_ string, text []byte) (any, error) {
		return s3xml.ReadLifecycle(bytes.NewReader(text))
	}, readStored: func(_ string, text []byte, _ string) (any, error) {
		return s3xml.ReadStoredLifecycle(bytes.NewReader(text))
	}, trim: func(text []byte) []byte { return s3xml.AddRuleIDs(text, rand.Text) }}
	policyDocument = &document{
		kind: reserved.Policy, missing: s3err.NoSuchPolicy, status: http.StatusNoContent, media: "application/json",
		read: func(bucket string, text []byte) (any, error) { return iam.ParsePolicy(bucket, text) },
		readStored: func(bucket string, text []byte, dialect string) (any, error) {
			return iam.LoadPolicy(bucket, text, dialect), nil
		},
		dialect: iam.Dialect,
		trim:    iam.TrimPolicy,
	}
	ownershipDocument = &document{kind: reserved.Ownership, missing: s3err.NoSuchOwnership, status: http.StatusOK, read: func(_ string, text []byte) (any, error) {
		if len(text) == 0 { // An empty record means that the setting was deleted, which differs from the default.
			return "", nil
		}
		return s3xml.ReadOwnership(bytes.NewReader(text))
	}}
	aclDocument = &document{kind: reserved.ACL, status: http.StatusOK, read: func(_ string, text []byte) (any, error) {
		return s3xml.ReadACL(bytes.NewReader(text))
	}}
)

func checkBucketTags(tags url.Values) error {
	return objmeta.CheckTags(tags, objmeta.MaxBucketTags, "Bucket tag count cannot be greater than 50")
}

// maxDocument is the size limit of a setting, in bytes.
const maxDocument = reserved.MaxSetting

func (d *document) record(bucket string) foci.Name {
	return reserved.Name(d.kind, bucket)
}

// receiveSetting reads the request's body, for a bucket that must exist.
func (c *call) receiveSetting() ([]byte, error) {
	if err := c.requireBucket(c.bucket); err != nil {
		return nil, err
	}
	in, err := c.content("")
	if err != nil {
		return nil, err
	}
	if in.size > maxDocument {
		return nil, s3err.MalformedXML.With("the request body is larger than %d bytes", maxDocument)
	}
	text, err := io.ReadAll(in)
	if err == nil {
		err = in.finish()
	}
	return text, err
}

// put stores the request's body as the setting.
func (d *document) put(c *call) error { return d.putChecked(c, nil) }

// putChecked is like put. If check is not nil, the setting is stored only if check accepts it.
func (d *document) putChecked(c *call, check func(parsed any) error) error {
	text, err := c.receiveSetting()
	var parsed any
	if err == nil {
		parsed, err = d.read(c.bucket, text)
	}
	if err == nil && check != nil {
		err = check(parsed)
	}
	if err != nil {
		return err
	}
	if d.trim != nil {
		text = d.trim(text)
	}
	if err := c.keep(d, text); err != nil {
		return err
	}
	c.w.WriteHeader(d.status)
	return nil
}

// keep stores a setting of the bucket.
func (c *call) keep(d *document, text []byte) error {
	if err := c.pinBucket(c.r.Context()); err != nil {
		return err
	}
	_, err := c.s.Put(c.r.Context(), d.record(c.bucket), bytes.NewReader(text), int64(len(text)), client.PutOptions{Meta: client.Meta([]byte(d.dialect))})
	c.settings.Forget(d.kind + c.bucket)
	return err
}

func (c *call) keepXML(d *document, v any) error {
	text, err := xml.Marshal(v)
	if err != nil {
		return s3err.Internal.Because(err)
	}
	return c.keep(d, text)
}

// get sends the setting.
func (d *document) get(c *call) error {
	if err := c.requireBucket(c.bucket); err != nil {
		return err
	}
	text, err := c.read(c.r.Context(), d, c.bucket)
	switch {
	case err != nil:
		return err
	case len(text) == 0:
		return d.missing
	}
	media := d.media
	if media == "" {
		media = "application/xml"
	}
	c.w.Header().Set("Content-Type", media)
	_, _ = c.w.Write(text) // This fails only if the client has disconnected.
	return nil
}

// delete removes the setting.
func (d *document) delete(c *call) error {
	if err := c.requireBucket(c.bucket); err != nil {
		return err
	}
	if err := c.drop(d); err != nil {
		return err
	}
	c.w.WriteHeader(http.StatusNoContent)
	return nil
}

func (c *call) drop(d *document) error {
	n := d.record(c.bucket)
	defer c.settings.Forget(d.kind + c.bucket)
	if _, err := c.s.Stat(c.r.Context(), n); err != nil {
		if foci.KindOf(err) == foci.NotFound {
			return nil
		}
		return err
	}
	_, err := c.s.Remove(c.r.Context(), n)
	return err
}

// read returns a bucket's setting, or nil if the bucket does not have that setting.
func (s *Server) read(ctx context.Context, d *document, bucket string) ([]byte, error) {
	text, _, err := s.readWithDialect(ctx, d, bucket)
	return text, err
}

func (s *Server) readWithDialect(ctx context.Context, d *document, bucket string) (text []byte, dialect string, err error) {
	r, err := s.s.Get(ctx, d.record(bucket), client.GetOptions{})
	if err != nil {
		if foci.KindOf(err) == foci.NotFound {
			return nil, "", nil
		}
		return nil, "", err
	}
	defer r.Close()
	text, err = io.ReadAll(r)
	return text, string(r.Meta), err
}

// setting returns a bucket's parsed setting, or nil if it has none. The result is cached, so it may
// miss changes that other servers made within the last second.
func (s *Server) setting(ctx context.Context, d *document, bucket string) (any, error) {
	return s.settings.Find(ctx, d.kind+bucket, s.cfg.Now(), func(ctx context.Context) (any, error) {
		text, dialect, err := s.readWithDialect(ctx, d, bucket)
		if err != nil || text == nil {
			return nil, err
		}
		var v any
		if d.readStored != nil {
			v, err = d.readStored(bucket, text, dialect)
		} else {
			v, err = d.read(bucket, text)
		}
		if err != nil {
			return nil, s3err.Internal.Because(err) // The text was validated before it was stored.
		}
		return v, nil
	})
}
