package container

import (
	"bytes"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/files"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/node/identity"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/server/credential"
	"github.com/foci-store/foci/internal/server/settings"
	"github.com/foci-store/foci/internal/storage/store"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/transport/auth"
)

const (
	stateFile = "volume.json"
	tokenFile = "metrics.token"
	maxFile   = 1 << 20 // maxFile limits every file that this package reads, except layouts, in bytes.

	// adminName is the client name in the credential that is stored on the volume and in the pods' Secret.
	adminName = "deployment-admin"
	// renewBefore is the remaining lifetime at which that credential is replaced.
	renewBefore = 60 * 24 * time.Hour
)

// volume is the node's directory. Further disks are mounted in its subdirectories disk2, disk3 and so on.
type volume struct {
	fs  vfs.FS
	dir string
	tls settings.TLS // tls is zero unless a separate authority signs the cluster's credentials.

	mu    sync.Mutex
	saved volumeState // guarded by mu
}

// volumeState is the content of stateFile.
type volumeState struct {
	// Blank is the ID of an empty volume. It is valid until the volume's node has started.
	Blank string `json:"blank,omitempty"`
	// Member is set once the node has been in the layout. It is cleared if the node leaves because its pod was scaled
	// away. If such a node is missing from the layout, an administrator has removed it, and the node does not add
	// itself again.
	Member bool `json:"member,omitempty"`
	// Disks is the number of disks that have been given a backend.
	Disks int `json:"disks,omitempty"`
	// Limit is the configured limit of each disk when the node last applied that setting.
	Limit int64 `json:"limit,omitempty"`
	// Widen reports that the node has created a new group, which has yet to become a default group.
	Widen bool `json:"widen,omitempty"`
	// Applied is the digest of the users and buckets that the node has last applied.
	Applied string `json:"applied,omitempty"`
	// Roster holds the release and the names of its users, separated by spaces. The node sets Roster each time that it
	// disables the unlisted users.
	Roster string `json:"roster,omitempty"`
	// Addresses holds the node's addresses at its last start, separated by spaces.
	Addresses string `json:"addresses,omitempty"`
	// Listen is the wildcard address at which the node last listened, or is empty.
	Listen string `json:"listen,omitempty"`
	rememberedListeners
	// SystemDisk is the directory on the system disk that the operator has accepted at a prompt.
	SystemDisk string `json:"system_disk,omitempty"`
	// Founded reports that the node has generated the cluster key for its named disks.
	Founded bool `json:"founded,omitempty"`
	// New reports that the node has created a cluster, and that the cluster has not served yet.
	New bool `json:"new,omitempty"`
	// Invitation is the ID of the secret that the node has exchanged for a cluster key. The Cluster field names that
	// cluster.
	Invitation string `json:"invitation,omitempty"`
	Cluster    string `json:"cluster,omitempty"`
	// GivenKeys holds the fingerprints of the keys that a flag or a variable has last supplied, separated by spaces.
	GivenKeys string `json:"given_keys,omitempty"`
	// LostKeys holds the fingerprints of the keys that the disks had when the node adopted them, separated by spaces.
	LostKeys string `json:"lost_keys,omitempty"`
	// Namesakes holds the names under which the node has seen other nodes running, separated by spaces.
	Namesakes string `json:"namesakes,omitempty"`
	// Generated, AccessKey and SecretKey are copies from the pods' Secret, from which a pod can restore the Secret. A
	// node with named disks keeps its generated first user in AccessKey and SecretKey.
	Generated bool   `json:"generated,omitempty"`
	AccessKey string `json:"access_key,omitempty"`
	SecretKey string `json:"secret_key,omitempty"`
}

// openVolume opens a node's directory. It takes the lock that a running node holds, so the caller must release the
// lock before it starts the node.
func openVolume(fsys vfs.FS, dir string) (_ *volume, lock io.Closer, err error) {
	v := &volume{fs: fsys}
	if v.dir, err = filepath.Abs(dir); err == nil {
		err = os.MkdirAll(v.dir, 0o700)
	}
	if err != nil {
		return nil, nil, notWritable(dir, err)
	}
	if lock, err = v.fs.Lock(v.path("LOCK")); err != nil {
		if files.OS().CheckReplaceable(v.path(stateFile)) != nil || errors.Is(err, fs.ErrPermission) {
			return nil, nil, notWritable(dir, err)
		}
		return nil, nil, &foci.Error{Kind: foci.Busy, Where: dir, Msg: "the volume is in use by another node", Err: err, Fix: "stop that node, or give each node its own volume"}
	}
	text, err := readOptional(v.path(stateFile))
	if err == nil && text != nil && json.Unmarshal(text, &v.saved) != nil { // The JSON error might quote a secret.
		err = &foci.Error{Kind: foci.Corrupt, Where: v.path(stateFile), Msg: "the file is damaged", Fix: "delete the file, and start the container again"}
	}
	if err != nil {
		return nil, nil, errors.Join(err, lock.Close())
	}
	return v, lock, nil
}

func notWritable(path string, err error) error {
	return &foci.Error{
		Kind: foci.ReadOnly, Where: path, Msg: "cannot be written", Err: vfs.Cause(err),
		Fix: fmt.Sprintf("mount a writable volume that has free space and belongs to user %d", os.Getuid()),
	}
}

// readOptional reads a text file. It returns nil if the file does not exist.
func readOptional(path string) ([]byte, error) {
	text, err := files.ReadTextFile(files.OS(), path, maxFile)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, &foci.Error{Kind: foci.Invalid, Where: path, Msg: "cannot be read", Err: vfs.Cause(err)}
	}
	return text, nil
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

func (v *volume) path(name string) string { return filepath.Join(v.dir, name) }

// write replaces a file durably. It leaves an unchanged file alone, so that a node can restart on a full disk.
func (v *volume) write(name string, text []byte) error {
	if old, err := os.ReadFile(v.path(name)); err == nil && bytes.Equal(old, text) {
		return nil
	}
	if err := files.OS().WriteSecret(v.path(name), text); err != nil {
		return notWritable(v.path(name), err)
	}
	return nil
}

func (v *volume) state() volumeState {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.saved
}

// update changes the state durably.
func (v *volume) update(change func(*volumeState)) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	next := v.saved
	if change(&next); next == v.saved {
		return nil
	}
	text, err := json.MarshalIndent(next, "", "  ")
	if err == nil {
		err = v.write(stateFile, append(text, '\n'))
	}
	if err == nil {
		v.saved = next
	}
	return err
}

// holdsData reports whether any disk has a trace of a node or of a backend.
func (v *volume) holdsData() (bool, error) {
	for _, pattern := range []string{identity.File, identity.LayoutFile, "*/" + store.IdentityFile, "*/*/" + store.IdentityFile, "backend-*", "disk*/backend-*"} {
		if found, _ := fs.Glob(os.DirFS(v.dir), pattern); len(found) > 0 { // The patterns are valid.
			return true, nil
		}
	}
	_, err := os.ReadDir(v.dir) // Glob ignores errors.
	return false, err
}

// layout returns the node's stored layout, or nil.
func (v *volume) layout() (*layout.Layout, error) {
	return identity.LoadLayout(v.fs, v.dir, identity.LayoutFile)
}

func (v *volume) saveLayout(l *layout.Layout) error {
	if err := identity.SaveLayout(v.fs, v.dir, identity.LayoutFile, l); err != nil {
		return notWritable(v.path(identity.LayoutFile), err)
	}
	return nil
}

// readKeys reads the cluster keys in a directory. It returns nil if the directory has no key file.
func readKeys(dir string) ([]auth.Key, error) {
	path := filepath.Join(dir, credential.KeyFile)
	text, err := readOptional(path)
	if err != nil || text == nil {
		return nil, err
	}
	keys, err := auth.ParseKeys(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return keys, nil
}

// saveKeys stores the cluster keys and an administrator's credential. If that drops the key that was in use, saveKeys
// keeps a copy of the old keys, because the users' secrets may be encrypted with them.
func (v *volume) saveKeys(keys []auth.Key) error {
	old, _ := readKeys(v.dir)    // A damaged file has no key to keep.
	if slices.Equal(old, keys) { // The file may be a link to a key file that several nodes share, and a write would replace the link.
		return v.renewCredential(keys[0], nil)
	}
	if old != nil && !slices.Contains(keys, old[0]) {
		if err := v.write(fmt.Sprintf("%s.replaced-%d", credential.KeyFile, time.Now().Unix()), auth.KeysText(old...)); err != nil {
			return err
		}
	}
	if err := v.write(credential.KeyFile, auth.KeysText(keys...)); err != nil {
		return err
	}
	return v.renewCredential(keys[0], nil)
}

// saveUserKeys writes the generated first user's keys to userKeysFile.
func (v *volume) saveUserKeys() error {
	s := v.state()
	if s.SecretKey == "" {
		return nil
	}
	return v.write(userKeysFile, fmt.Appendf(nil, "access_key %s\nsecret_key %s\n", s.AccessKey, s.SecretKey))
}

// leavesCredential reports whether the operator must supply the administrator's credential, because the node has no key
// to sign it.
func (v *volume) leavesCredential() bool { return v.tls != settings.TLS{} && v.tls.IssuingKey == "" }

func (v *volume) lacksCredential() bool {
	return v.leavesCredential() && !exists(v.path(credential.AdminFile))
}

// renewCredential replaces the administrator's credential if necessary; see [currentCredential].
func (v *volume) renewCredential(key auth.Key, revoked []string) error {
	if v.leavesCredential() {
		return nil
	}
	authority, err := key.Authority()
	if v.tls.IssuingKey != "" {
		authority, err = auth.LoadAuthority(files.OS(), v.tls.CA, v.tls.IssuingKey)
	}
	if err != nil {
		return err
	}
	old, _ := readOptional(v.path(credential.AdminFile)) // An unreadable credential is replaced.
	text, err := currentCredential(old, authority, revoked, time.Now())
	if err != nil {
		return err
	}
	return v.write(credential.AdminFile, text)
}

// currentCredential returns the old credential if the authority has issued that credential, and the credential is
// neither revoked nor near its expiry. Otherwise it issues a new credential, with the first name that is not revoked,
// so that all pods choose the same name. The revoked entries are nil before the node has started.
func currentCredential(old []byte, authority *auth.Authority, revoked []string, now time.Time) ([]byte, error) {
	isRevoked := func(entry string) bool { return slices.Contains(revoked, entry) }
	if block, _ := pem.Decode(old); block != nil && bytes.HasSuffix(old, authority.Cert()) {
		c, err := x509.ParseCertificate(block.Bytes)
		if err == nil && c.NotAfter.Sub(now) > renewBefore && !slices.ContainsFunc(auth.EntriesOf(c), isRevoked) {
			return old, nil
		}
	}
	name := adminName
	for i := 2; isRevoked(auth.NameEntry(name)); i++ {
		name = fmt.Sprintf("%s-%d", adminName, i)
	}
	return authority.Client(name, rights.Full(), now)
}

// originOf identifies a cluster by its first lineage, which survives every change and recovery of the layout.
func originOf(l *layout.Layout) foci.Birth {
	if len(l.Ended) > 0 {
		return l.Ended[0].Lineage
	}
	return l.Lineage
}
