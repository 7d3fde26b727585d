// Package grant delivers the credential for one volume from the controller to one Kubernetes node.
//
// Each node has a key pair, and its CSI node ID contains the public key. When Kubernetes attaches a volume to a node, the
// controller issues a credential for the volume's bucket and encrypts it for that key. Kubernetes stores the result, called
// a grant, in the VolumeAttachment, and passes it to the node. A node therefore has no credential of its own, and a
// reader of the Kubernetes API learns no secret.
//
// The package has no goroutines and no locks.
package grant

import (
	"crypto/hpke"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/files"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/transport/auth"
)

const (
	// maxNodeName limits the name in a node ID, so that the ID stays within the 128 bytes that every CSI sidecar accepts.
	maxNodeName = 80
	// maxKeyFile is the size limit of a node's key file, and minSeed is the shortest secret in that file.
	maxKeyFile = 1 << 10
	minSeed    = 26
)

var encoding = base64.RawURLEncoding

// purpose binds a grant to its volume.
func purpose(volumeID string) string { return "foci csi grant 1 " + volumeID }

// NodeKey is the key pair of a Kubernetes node.
type NodeKey struct{ private hpke.PrivateKey }

// LoadNodeKey reads a node's key file, and creates the file if it does not exist.
func LoadNodeKey(path string) (*NodeKey, error) {
	if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) {
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), files.OS().WriteSecret(path, []byte(rand.Text()+rand.Text()+"\n"))); err != nil {
			return nil, fmt.Errorf("cannot create the node's key: %w", err)
		}
	}
	text, err := auth.LoadSecret(files.OS(), path, maxKeyFile)
	if err != nil {
		return nil, err
	}
	seed := strings.TrimSpace(string(text))
	if len(seed) < minSeed {
		return nil, &foci.Error{Kind: foci.Invalid, Where: path, Msg: "the node's key is incomplete", Fix: "drain the node, delete the file and restart the driver"}
	}
	private, err := auth.SealingKEM().DeriveKeyPair([]byte(seed))
	return &NodeKey{private}, err
}

// NodeID returns the CSI node ID, NAME/KEY. The name is only for people.
func (k *NodeKey) NodeID(name string) string {
	return name[:min(len(name), maxNodeName)] + "/" + encoding.EncodeToString(k.private.PublicKey().Bytes())
}

// Open returns the credential in a grant.
func (k *NodeKey) Open(volumeID, grant string) ([]byte, error) {
	sealed, err := encoding.DecodeString(grant)
	var credential []byte
	if err == nil {
		credential, err = auth.Unseal(k.private, purpose(volumeID), sealed)
	}
	if err != nil {
		return nil, &foci.Error{
			Kind: foci.Denied, Where: "volume " + foci.Clip(volumeID), Msg: "the controller has not granted this volume to this node, or the node's key has changed",
			Fix: "remove the volume's pods from this node until its VolumeAttachment is gone, and start them again",
		}
	}
	return credential, nil
}

// Node is the recipient of a grant.
type Node struct{ public []byte }

// ParseNodeID fails with NotFound unless id is a result of [NodeKey.NodeID].
func ParseNodeID(id string) (Node, error) {
	_, text, _ := strings.Cut(id, "/")
	public, err := encoding.DecodeString(text)
	if err == nil {
		_, err = auth.SealingKEM().NewPublicKey(public)
	}
	if err != nil {
		return Node{}, &foci.Error{Kind: foci.NotFound, Msg: fmt.Sprintf("%.80q is not the ID of a node of this driver", id), Fix: "check that the driver runs on that node"}
	}
	return Node{public}, nil
}

// ClientName returns the client name in the node's credential for a bucket. foci revocation add takes this name.
func (n Node) ClientName(bucket string) string {
	nodeSum, bucketSum := sha256.Sum256(n.public), sha256.Sum256([]byte(bucket))
	return fmt.Sprintf("csi.%x.%x", nodeSum[:6], bucketSum[:8])
}

// Issue returns a grant whose credential is limited to one bucket.
func (n Node) Issue(ca *auth.Authority, volumeID, bucket string, readOnly bool) (string, error) {
	if err := foci.ValidateBucket(bucket); err != nil { // The name becomes part of a list of rights.
		return "", err
	}
	access := rights.Read | rights.Write
	if readOnly {
		access = rights.Read
	}
	allowed, err := rights.Parse(bucket + "=" + access.String())
	if err != nil {
		return "", err
	}
	credential, err := ca.Client(n.ClientName(bucket), allowed, time.Now())
	if err != nil {
		return "", err
	}
	sealed, err := auth.Seal(n.public, purpose(volumeID), credential)
	return encoding.EncodeToString(sealed), err
}
