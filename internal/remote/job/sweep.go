package job

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
)

const (
	// leasePrefix is the key prefix under which package lock stores its sessions.
	leasePrefix = ".sessions/"
	// deadLease is the age at which a lease certainly belongs to a node that has crashed.
	deadLease = time.Hour
)

// Sweep removes the records of removed jobs, and the leases of crashed nodes.
func (s Store) Sweep(ctx context.Context) error {
	var items []client.Item
	for item, err := range s.Session.List(ctx, Bucket, client.ListOptions{Limit: 100 * MaxJobs}) {
		if err != nil {
			return err
		}
		items = append(items, item)
	}
	// A job is defined before it has records, and its ID is never reused. A listed record whose job is missing
	// from a later read therefore belongs to a removed job.
	jobs, err := s.List(ctx)
	if err != nil {
		return err
	}
	maxLeaseAge := deadLease
	if p := peer.Of(s.Session.Client()); p.IsAlone() { // A single node writes no renewals, so its live lease may be as old as its process.
		maxLeaseAge += p.Now()
	}
	for _, item := range items {
		folder, id, _ := strings.Cut(item.Key, "/")
		unused := false
		switch folder + "/" {
		case StatePrefix, RetryPrefix, LockPrefix, AlertsPrefix:
			unused = !slices.ContainsFunc(jobs, func(j Job) bool { return j.ID == id })
		case leasePrefix:
			unused = time.Since(item.Modified) > maxLeaseAge
		}
		if !unused {
			continue
		}
		if _, err := s.Session.Remove(ctx, foci.Name{Bucket: Bucket, Key: item.Key}); err != nil {
			return err
		}
	}
	return nil
}
