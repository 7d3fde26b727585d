package localcluster

import (
	"crypto/rand"
	"path/filepath"
	"strconv"
	"time"

	"github.com/foci-store/foci/internal/base/files"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/server/contexts"
	"github.com/foci-store/foci/internal/server/credential"
	"github.com/foci-store/foci/internal/server/hostenv"
	"github.com/foci-store/foci/internal/transport/auth"
)

// makeKey creates the cluster key if it is missing. It reissues the client and admin credentials
// on every start, because they expire.
func (l *Spec) makeKey() error {
	if !l.Key {
		return nil
	}
	key, err := auth.NewKey(rand.Reader)
	if err != nil {
		return err
	}
	path := filepath.Join(l.Dir, credential.KeyFile)
	if err := writeMissingAs(path, key.Text(), 0o600); err != nil {
		return err
	}
	if key, err = auth.LoadKey(files.OS(), path); err != nil {
		return err
	}
	ca, err := key.Authority()
	if err != nil {
		return err
	}
	files, err := credential.ForClients(ca, time.Now())
	if err != nil {
		return err
	}
	for _, f := range files {
		if err := credential.WriteFile(filepath.Join(l.Dir, f.Name), f.Text, f.Mode); err != nil {
			return err
		}
	}
	return nil
}

// saveContext saves and selects a context for this cluster, and returns the name of the context.
func (l *Spec) saveContext(nodes []Node) (string, error) {
	c := contexts.Context{Name: l.Cluster, Cluster: l.Cluster, Local: true}
	if first := nodes[0].Addr.Port; first != route.DefaultPort {
		c.Name += "-" + strconv.Itoa(int(first))
	}
	for _, n := range nodes {
		c.Remotes = append(c.Remotes, "127.0.0.1:"+strconv.Itoa(int(n.Addr.Port)))
	}
	if l.Key {
		c.Credential = l.AdminCredential()
	}
	return c.Name, contexts.Change(hostenv.Host{}, func(a *contexts.All) error { return a.Add(c) })
}

// AdminCredential returns the path of the admin credential. It belongs to the user who runs the
// cluster and owns the cluster key.
func (l *Spec) AdminCredential() string { return filepath.Join(l.Dir, credential.AdminFile) }
