// Package recovery is an administrator's interface to the cluster's recovery key, which package recoverykey explains.
//
// The package starts no goroutines and has no locks.
package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/files"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/cluster/recoverykey"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/transport/auth"
)

// State is the state of a cluster's recovery key.
type State string

// The states of a recovery key.
const (
	None        State = "none"
	Unconfirmed State = "unconfirmed"
	Confirmed   State = "confirmed"
)

// layoutWait limits how long a change waits until its own process has the new layout.
const layoutWait = 30 * time.Second

// StateOf returns the state of the recovery key in the client's layout.
func StateOf(cl *client.Client) State {
	switch r := peer.Of(cl).Layout().Recovery; {
	case r == nil:
		return None
	case !r.Confirmed:
		return Unconfirmed
	}
	return Confirmed
}

// Recipient returns the public half of the recovery key, or "" if the cluster has none.
func Recipient(cl *client.Client) string {
	if r := peer.Of(cl).Layout().Recovery; r != nil {
		return r.Recipient
	}
	return ""
}

// Require fails unless the cluster has a confirmed recovery key.
func Require(cl *client.Client) error { return recoverykey.Require(peer.Of(cl).Layout().Recovery) }

// Ask sends a request to any node. For a sealed bundle, it prefers a node that has all master keys.
func Ask(ctx context.Context, cl *client.Client, q recoverykey.Request) (*recoverykey.Response, error) {
	p := peer.Of(cl)
	q.SeenEpoch = p.Layout().Epoch
	var best *recoverykey.Response
	err := p.AnyNode(func(n foci.NodeID) error {
		r := new(recoverykey.Response)
		if err := p.AskRecovery(ctx, n, q, r); err != nil {
			return err
		}
		best = r
		if r.LacksMasterKey {
			return foci.Errorf(foci.NotReady, "the node lacks a master key")
		}
		return nil
	})
	if best == nil {
		return nil, err
	}
	return best, nil // A master key that every node has lost must not stop the backups of the other data.
}

// change sends a request that changes the layout, and waits for the new layout.
func change(ctx context.Context, cl *client.Client, q recoverykey.Request) error {
	r, err := Ask(ctx, cl, q)
	if err != nil {
		return err
	}
	p := peer.Of(cl)
	p.AwaitConnected(ctx, r.Epoch)
	return p.AwaitLayout(ctx, r.Epoch, p.Now()+layoutWait)
}

// Confirm records that the owner has the recovery key. The text must end with the key's last characters, and only those
// characters are sent. Confirm fails with Invalid if they are wrong.
func Confirm(ctx context.Context, cl *client.Client, text string) error {
	ending := recoverykey.EndingOf(text)
	if len(ending) < recoverykey.EndingLength {
		return &foci.Error{
			Kind: foci.Invalid, Msg: fmt.Sprintf("the confirmation needs the last %d characters of the recovery key", recoverykey.EndingLength),
			Fix: "enter the end of the last line in your copy of " + recoverykey.File,
		}
	}
	return change(ctx, cl, recoverykey.Request{Ending: ending})
}

// fileBeside returns the path of the recovery key's file on a node.
func fileBeside(clusterKeyFile string) string {
	return filepath.Join(filepath.Dir(clusterKeyFile), recoverykey.File)
}

// Replace gives the cluster a new, unconfirmed recovery key, and returns the path of its file, which is beside the cluster
// key's file.
func Replace(ctx context.Context, cl *client.Client, clusterKeyFile string) (path string, err error) {
	path = fileBeside(clusterKeyFile)
	return path, Create(ctx, cl, clusterKeyFile, path)
}

// Create is like [Replace], and writes the key to the given path. It renames a file that is already there, because older
// backups may need that file's key.
func Create(ctx context.Context, cl *client.Client, clusterKeyFile, path string) error {
	clusterKey, err := auth.LoadKey(files.OS(), clusterKeyFile)
	if err != nil {
		return err
	}
	key, err := recoverykey.Generate()
	if err != nil {
		return err
	}
	// The file is written before the layout changes, so that the cluster's recovery key always exists in a file. The
	// file is renamed last, so that a refused change leaves the present key's file alone.
	pending := path + ".new"
	if err := files.OS().WriteSecret(pending, key.Text()); err != nil {
		return notWritten(pending, err)
	}
	c := recoverykey.NewChange(peer.Of(cl).Layout().Recovery, key, nil)
	if err := change(ctx, cl, recoverykey.Request{Change: c.Seal(clusterKey)}); err != nil {
		_ = vfs.OS().Remove(pending) // Even if the change has happened, its key is unconfirmed, and so nothing depends on that key.
		return err
	}
	err = vfs.OS().Rename(path, fmt.Sprintf("%s.replaced-%d", path, time.Now().UnixNano()))
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		err = vfs.OS().Rename(pending, path)
	}
	if err = cmp.Or(err, files.SyncDir(filepath.Dir(path))); err != nil {
		return notWritten(path, err)
	}
	return nil
}

func notWritten(path string, err error) error {
	return &foci.Error{
		Kind: foci.ReadOnly, Where: path, Msg: "cannot be written", Err: vfs.Cause(err),
		Fix: "run the command as the node's user, or choose another file", Command: "foci recovery-key create --out",
	}
}

// Use makes an existing key the cluster's confirmed recovery key.
func Use(ctx context.Context, cl *client.Client, clusterKeyFile string, key *recoverykey.Key) error {
	return take(ctx, cl, clusterKeyFile, recoverykey.NewChange(peer.Of(cl).Layout().Recovery, key, nil))
}

// Inherit lets a restored cluster open the repositories of the original cluster. It needs that cluster's recovery key,
// and a bundle that was decrypted with that key. The key becomes the cluster's confirmed recovery key, unless the owner
// has confirmed another key.
func Inherit(ctx context.Context, cl *client.Client, clusterKeyFile string, key *recoverykey.Key, b *recoverykey.Bundle) error {
	c := recoverykey.NewChange(peer.Of(cl).Layout().Recovery, key, b)
	c.Inherit = true
	return take(ctx, cl, clusterKeyFile, c)
}

// take applies a change whose key the owner has just supplied.
func take(ctx context.Context, cl *client.Client, clusterKeyFile string, c *recoverykey.Change) error {
	clusterKey, err := auth.LoadKey(files.OS(), clusterKeyFile)
	if err != nil {
		return err
	}
	c.Confirmed = true
	wasUnconfirmed := StateOf(cl) == Unconfirmed
	if err := change(ctx, cl, recoverykey.Request{Change: c.Seal(clusterKey)}); err != nil {
		return err
	}
	// Remove the file of the replaced, unconfirmed key. That key opens no backup, and the owner might save it by
	// mistake.
	path := fileBeside(clusterKeyFile)
	if unused, err := recoverykey.Load(path); err == nil && wasUnconfirmed && unused.Recipient() == c.Replaces && c.Replaces != Recipient(cl) {
		_ = vfs.OS().Remove(path) // The file is harmless otherwise.
	}
	return nil
}
