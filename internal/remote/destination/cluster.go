package destination

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/transport/auth"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// Cluster is a connection to the Foci cluster that a destination names.
type Cluster struct {
	*client.Client
	peer *peer.Peer
}

// Close closes the connection. Closing the embedded client has no effect.
func (c *Cluster) Close() error { return c.peer.Close() }

// Dial connects to a destination of the kind foci, and fails like [client.Dial]. The credential never reaches a
// disk. If the other cluster renews the credential, the connection stores the new credential as the destination's
// secret. The logger may be nil.
func (o *Opened) Dial(ctx context.Context, log *slog.Logger) (_ *Cluster, err error) {
	if err := o.Require(Foci); err != nil {
		return nil, err
	}
	cfg := peer.Config{
		Mesh: mesh.Config{Role: foci.RoleTransport, Cluster: o.Cluster, Network: o.Network},
		Stay: o.Stay, Layout: new(layout.Holder), Logger: log,
	}
	if o.Secret.Credential != "" {
		file := &credentialFile{text: []byte(o.Secret.Credential), owner: o}
		if cfg.Mesh.Auth, err = auth.LoadCredential(file, credentialName, log); err != nil {
			return nil, o.cannotConnect(err)
		}
	}
	for _, address := range o.Addresses() {
		seed, err := route.ParseRemote(address)
		if err != nil {
			return nil, err
		}
		cfg.Seeds = append(cfg.Seeds, seed)
	}
	p, err := peer.New(cfg)
	if err != nil {
		return nil, o.cannotConnect(err)
	}
	if err := p.Ready(ctx); err != nil {
		_ = p.Close() // The error from Ready is the one to report.
		return nil, o.cannotConnect(err)
	}
	return &Cluster{client.Hosted(p), p}, nil
}

func (o *Opened) cannotConnect(err error) error {
	return &foci.Error{Kind: foci.KindOf(err), Where: "destination " + o.Name, Msg: "cannot connect", Err: err}
}

// credentialName stands for the path of a credential in error messages.
const credentialName = "the destination's credential"

// renewTimeout limits the write of a renewed credential.
const renewTimeout = 30 * time.Second

// credentialFile presents a credential to package auth as a file system with one file.
type credentialFile struct {
	owner *Opened // owner is nil if the credential is only validated.

	mu      sync.Mutex
	text    []byte
	written time.Time
}

func (c *credentialFile) snapshot() *memoryFile {
	c.mu.Lock()
	defer c.mu.Unlock()
	return &memoryFile{bytes.NewReader(c.text), c.written}
}

func (c *credentialFile) Open(string) (fs.File, error)     { return c.snapshot(), nil }
func (c *credentialFile) Stat(string) (fs.FileInfo, error) { return c.snapshot(), nil }
func (c *credentialFile) WriteFile(string, []byte) error   { return errors.ErrUnsupported }

func (c *credentialFile) CheckReplaceable(string) error {
	if c.owner == nil || c.owner.store == nil {
		return errors.ErrUnsupported
	}
	return nil
}

// WriteSecret stores a renewed credential, unless an administrator has replaced the secret or the address.
func (c *credentialFile) WriteSecret(name string, text []byte) error {
	if err := c.CheckReplaceable(name); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), renewTimeout)
	defer cancel()
	stored, err := c.owner.store.Open(ctx, c.owner.Name, Foci)
	if err != nil {
		return err
	}
	c.mu.Lock()
	unchanged := stored.Secret.Credential == string(c.text)
	c.mu.Unlock()
	if unchanged {
		if err := c.owner.store.write(ctx, stored.Destination, &Secret{Credential: string(text)}); err != nil {
			return err
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.text, c.written = text, time.Now()
	return nil
}

// memoryFile is an open credentialFile, and its own [fs.FileInfo].
type memoryFile struct {
	*bytes.Reader
	written time.Time
}

func (f *memoryFile) Stat() (fs.FileInfo, error) { return f, nil }
func (f *memoryFile) Close() error               { return nil }
func (f *memoryFile) Name() string               { return credentialName }
func (f *memoryFile) Mode() fs.FileMode          { return 0o600 }
func (f *memoryFile) ModTime() time.Time         { return f.written }
func (f *memoryFile) IsDir() bool                { return false }
func (f *memoryFile) Sys() any                   { return nil }
