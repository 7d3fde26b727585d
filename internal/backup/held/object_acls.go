package held

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/s3proto/iam"
)

// In a new bucket, the ACLs of all objects stay disabled while the ownership setting is held. An existing bucket keeps
// its settings, so an object is restored into such a bucket without its grants. Its ACL waits in a held record.

// ACLField is the field of an object's metadata that holds the object's own ACL.
const ACLField = "s3_acl"

// WithoutGrants returns an object's metadata with a private ACL. It returns nil if the object's own ACL grants nothing.
func WithoutGrants(meta []byte) []byte {
	var fields map[string]json.RawMessage
	var acl string
	if json.Unmarshal(meta, &fields) != nil || json.Unmarshal(fields[ACLField], &acl) != nil || acl == "" || acl == iam.Private {
		return nil
	}
	fields[ACLField], _ = json.Marshal(iam.Private)
	private, _ := json.Marshal(fields) // The fields are valid JSON.
	return private
}

// objectACL is the content of a held record of the kind ObjectACLs. It has only the ACL and a hash of the other metadata,
// because the metadata of an encrypted object must not be stored in the clear.
type objectACL struct {
	Key     string           `json:"key"`
	Version client.VersionID `json:"version,omitempty"` // Version is empty for the current version.
	ACL     json.RawMessage  `json:"acl"`
	Private []byte           `json:"private"` // Private is the SHA-256 hash of the restored metadata.
}

// PutObjectACL saves the ACL from meta as a held record. The version must have been stored with the result of
// [WithoutGrants].
func PutObjectACL(ctx context.Context, s *client.Session, n foci.Name, id client.VersionID, meta []byte) error {
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(meta, &fields); err != nil {
		return err
	}
	private := sha256.Sum256(WithoutGrants(meta))
	name := fmt.Sprintf("%s/%x", n.Bucket, sha256.Sum256([]byte(string(id)+" "+n.Key)))
	return PutJSON(ctx, s, ObjectACLs, name, objectACL{n.Key, id, fields[ACLField], private[:]})
}

var errChanged = errors.New("the object has changed since the restore")

// grantObjectACL gives a version its ACL, unless the version has changed or is gone.
func grantObjectACL(ctx context.Context, s *client.Session, bucket string, content []byte) error {
	var o objectACL
	if err := json.Unmarshal(content, &o); err != nil {
		return err
	}
	s = peer.With(s, peer.Options{CustomerSealed: true})
	_, err := s.SetMeta(ctx, foci.Name{Bucket: bucket, Key: o.Key}, o.Version, func(old []byte) ([]byte, error) {
		var fields map[string]json.RawMessage
		if sum := sha256.Sum256(old); !bytes.Equal(sum[:], o.Private) || json.Unmarshal(old, &fields) != nil {
			return nil, errChanged
		}
		fields[ACLField] = o.ACL
		return json.Marshal(fields)
	})
	if errors.Is(err, errChanged) {
		return nil
	}
	return foci.Except(err, foci.NotFound)
}
