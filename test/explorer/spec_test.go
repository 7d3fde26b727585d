package explorer

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"

	"github.com/minio/minio-go/v7"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

// feature is a set of settings of a bucket.
type feature uint

const (
	versioned feature = 1 << iota
	locked            // locked implies versioned.
	retained          // retained is a default retention of one day in governance mode, and implies locked.
	encrypted
	compressed
	limited // limited is a quota of quotaBytes.
	tagged
	crossOrigin // crossOrigin is a CORS rule.
	guarded     // guarded is a policy that denies uploads below a prefix.
	holdsFiles  // holdsFiles makes the bucket a file system.
	// placed stands for the choice of a redundancy. Only the features of a [creator] include placed.
	placed

	documents = tagged | crossOrigin | guarded
)

const quotaBytes = 1 << 30

func (f feature) String() string {
	var names []string
	for i, name := range strings.Fields("versioned locked retained encrypted compressed limited tagged cross-origin guarded file-system") {
		if f&(1<<i) != 0 {
			names = append(names, name)
		}
	}
	return "[" + strings.Join(names, " ") + "]"
}

// spec is the specification of a bucket.
type spec struct {
	// redundancy is a number of replicas or a code. It is empty in a request for the cluster's default.
	redundancy string
	features   feature
}

func (s spec) has(f feature) bool { return s.features&f != 0 }

func (s spec) String() string { return fmt.Sprintf("{redundancy %q, %v}", s.redundancy, s.features) }

// within returns the part of s that the given features can express.
func (s spec) within(features feature) spec {
	if features&placed == 0 {
		s.redundancy = ""
	}
	s.features &= features
	if s.has(locked) {
		s.features |= versioned
	}
	return s
}

// drawSpec draws no default retention, which would outlast the life.
func drawSpec(r *rand.Rand, redundancies []string) (s spec) {
	for _, f := range []feature{versioned, locked, encrypted, compressed, limited, tagged, crossOrigin, guarded} {
		if r.IntN(3) == 0 {
			s.features |= f
		}
	}
	if r.IntN(2) == 0 {
		s.redundancy = pick(r, redundancies)
	}
	return s
}

func redundancyOf(b client.Bucket) string {
	if b.Erasure != nil {
		return b.Erasure.Code
	}
	return strconv.Itoa(len(b.Groups))
}

// dial connects a Go client as an administrator.
func (v visitor) dial(ctx context.Context) (*client.Client, error) { return client.Dial(ctx, v.config) }

// observe returns the specification that a bucket has. A bucket whose creation has not finished does not exist.
func (v visitor) observe(name string) (s spec, exists bool, err error) {
	err = withUser(v.gateway, adminUser, func(ctx context.Context, c *s3Client) error {
		native, err := v.dial(ctx)
		if err != nil {
			return err
		}
		defer native.Close()
		b, err := native.Session(client.SessionOptions{}).StatBucket(ctx, name)
		if foci.KindOf(err) == foci.NotFound || b.Creating {
			return nil
		}
		if err != nil {
			return err
		}
		exists, s.redundancy = true, redundancyOf(b)
		if v.defaults != nil { // The removal of a machine can have lowered the default.
			v.defaults.note(native)
		}
		note := func(f feature, isSet bool) {
			if isSet {
				s.features |= f
			}
		}
		note(versioned, b.Versioning != client.VersioningOff)
		note(locked, b.ObjectLock != nil)
		note(retained, b.ObjectLock != nil && b.ObjectLock.Mode != "")
		note(encrypted, !b.Encryption.IsZero())
		note(compressed, b.Compression != "")
		note(limited, b.Quota != nil)
		note(holdsFiles, b.FileSystem)
		if b.FileSystem { // S3 does not serve a file system.
			return nil
		}
		_, tagsErr := c.core.GetBucketTagging(ctx, name)
		rules, corsErr := c.core.GetBucketCors(ctx, name) // The client reports missing rules as nil.
		_, policyErr := c.core.GetBucketPolicy(ctx, name)
		note(tagged, tagsErr == nil)
		note(crossOrigin, rules != nil)
		note(guarded, policyErr == nil)
		return errors.Join(unless(tagsErr, minio.NoSuchTagSet), corsErr, unless(policyErr, minio.NoSuchBucketPolicy))
	})
	return s, exists, err
}

// unless returns err unless it has the given S3 code.
func unless(err error, code string) error {
	if codeOf(err) == code {
		return nil
	}
	return err
}
