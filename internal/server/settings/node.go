package settings

import (
	"log/slog"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/server/hostenv"
	"github.com/foci-store/foci/internal/transport/beacon"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// Config returns the configuration of the node that the settings describe, on the given host.
func (c *Node) Config(h hostenv.Host, log *slog.Logger) (node.Config, error) {
	binds, err := c.binds()
	if err != nil {
		return node.Config{}, err
	}
	creds, err := c.credentials(log)
	if err != nil {
		return node.Config{}, err
	}
	classes, err := c.Classes.mesh()
	if err != nil {
		return node.Config{}, err
	}
	n := node.Config{
		Cluster: c.Cluster, Dir: c.Dir, Name: c.Name, Place: c.Place(h), Role: foci.RoleData,
		Network: h.Network, FS: h.FS, Now: h.Now,
		Auth: creds, Insecure: c.Insecure, Addresses: binds, Seeds: c.Seeds, Channels: c.Connections.perClass(), Logger: log,
		Eager: c.Mesh.Eager, Return: time.Duration(c.Mesh.Return), Classes: classes,
		Limits: mesh.Limits{PrincipalConns: c.Mesh.ConnectionsPerCredential},
		Stall:  time.Duration(c.Txn.Stall), Resends: c.Txn.Resends, Deadline: time.Duration(c.Txn.Deadline),
		HungAfter: time.Duration(c.Disk.HungAfter), IndexDir: c.Disk.IndexDir,
		ScrubEvery: time.Duration(c.Scrub.Every), ScrubRate: int64(c.Scrub.Rate),
		CompareEvery: time.Duration(c.Repair.Every), FillRate: int64(c.Repair.Rate),
		UploadAge:    time.Duration(c.Retention.Uploads),
		NoCompaction: c.Compaction.Off, CompactGarbage: c.Compaction.Garbage, SegmentBytes: int64(c.Compaction.Segment),
		CompactRate: int64(c.Compaction.Rate), MasterKeyFile: c.Encryption.MasterKeyFile,
	}
	n.HistoryVersions, n.HistoryAge = c.Retention.history()
	if n.Links, err = mesh.ParseLinkMode(c.Mesh.Links); err != nil {
		return node.Config{}, err
	}
	if n.Forward, err = c.Txn.forwarding(); err != nil {
		return node.Config{}, err
	}
	if c.Role == foci.RoleClient.String() {
		n.Role = foci.RoleClient
	}
	if c.Multicast != "" {
		if n.Multicast, err = beacon.ParseGroup(c.Multicast); err != nil {
			return node.Config{}, err
		}
	}
	for _, b := range c.Backends {
		n.Backends = append(n.Backends, node.Backend{Dir: b.Dir, Group: b.Group, IndexDir: b.IndexDir})
	}
	return n, nil
}
