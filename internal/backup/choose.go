package backup

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/backup/repo"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/cluster/peer"
)

// Choice says which backup of a repository to restore.
type Choice struct {
	// ID names the backup. If it is set, the other fields have no effect.
	ID string
	// At, unless it is zero, excludes the backups that began later.
	At time.Time
	// Bucket, unless it is empty, excludes the backups that do not cover the bucket.
	Bucket string
	// Own is a client of the cluster that receives the bucket, or nil. The backups of that cluster take precedence.
	Own *client.Client
}

// Choose returns the newest backup that fits a choice. Without a bucket, it prefers a backup of the whole cluster.
//
// Choose fails with Conflict if the backups come from several clusters. The newest backup could then be that of an
// empty replacement for the lost cluster, or that of a trial restore. Choose does not fail if one of the clusters has
// taken the place of all the other clusters; see [succeeds].
func Choose(ctx context.Context, s repo.Store, c Choice) (Source, error) {
	if c.ID != "" {
		return OpenRepository(ctx, s, c.ID)
	}
	all, err := repo.List(ctx, s)
	if err != nil {
		return nil, err
	}
	labels := ClusterLabels(all)
	all = slices.DeleteFunc(all, func(b repo.Backup) bool { return !b.Complete })
	clusters := c.candidates(all)
	if present := c.withoutPredecessors(clusters, all); len(present) == 1 {
		clusters = present
	}
	switch {
	case len(clusters) > 1:
		return nil, c.errSeveralClusters(s, clusters, labels)
	case len(clusters) == 0:
		if err := c.damageAfter(all, ""); err != nil {
			return nil, err
		}
		msg := "the repository has no complete backup that covers the request"
		if !c.At.IsZero() {
			msg += " and began by " + c.At.Format(time.RFC3339)
		}
		return nil, &foci.Error{Kind: foci.NotFound, Where: s.String(), Msg: msg, Fix: "run foci backups ls to list the backups"}
	}
	m := c.best(clusters[0])
	if err := c.damageAfter(all, m.ID); err != nil {
		return nil, err
	}
	return newStored(s, m), nil
}

// best returns the preferred backup among the candidates of one cluster.
func (c *Choice) best(series []*repo.Manifest) *repo.Manifest {
	for _, m := range slices.Backward(series) {
		if c.Bucket != "" || len(m.Buckets) == 0 {
			return m
		}
	}
	return series[len(series)-1]
}

// candidates returns the fitting backups of each cluster, oldest first.
func (c *Choice) candidates(all []repo.Backup) (clusters [][]*repo.Manifest) {
	var own repo.Manifest
	if c.Own != nil && c.Bucket != "" {
		own = manifestOf(peer.Of(c.Own).Layout())
	}
	for _, series := range byCluster(all) {
		isOwn := slices.ContainsFunc(series, own.SameCluster)
		series = slices.DeleteFunc(series, func(m *repo.Manifest) bool {
			return c.isTooLate(m.Began) || c.Bucket != "" && len(m.Buckets) > 0 && !slices.Contains(m.Buckets, c.Bucket)
		})
		switch {
		case len(series) == 0:
		case isOwn:
			return [][]*repo.Manifest{series}
		default:
			clusters = append(clusters, series)
		}
	}
	return clusters
}

// withoutPredecessors drops the candidates of each cluster whose successor also has candidates, and returns the rest.
func (c *Choice) withoutPredecessors(candidates [][]*repo.Manifest, all []repo.Backup) [][]*repo.Manifest {
	clusters := byCluster(all)
	// A backup that does not fit the choice still shows that its cluster was alive.
	allOf := func(fitting []*repo.Manifest) []*repo.Manifest {
		return clusters[slices.IndexFunc(clusters, func(series []*repo.Manifest) bool { return slices.Contains(series, fitting[0]) })]
	}
	return slices.DeleteFunc(slices.Clone(candidates), func(original []*repo.Manifest) bool {
		return slices.ContainsFunc(candidates, func(other []*repo.Manifest) bool {
			coversRequest := c.Bucket != "" || len(c.best(other).Buckets) == 0
			return coversRequest && succeeds(allOf(other), allOf(original))
		})
	})
}

// ClusterLabels maps the ID of each backup to a name for its cluster, such as foci#2. The clusters are numbered in the order
// of their oldest backups. The map is empty if all backups come from one cluster.
func ClusterLabels(all []repo.Backup) map[string]string {
	clusters := byCluster(all)
	if len(clusters) < 2 {
		return nil
	}
	slices.SortFunc(clusters, func(a, b []*repo.Manifest) int { return strings.Compare(a[0].ID, b[0].ID) })
	labels := map[string]string{}
	for i, series := range clusters {
		for _, m := range series {
			labels[m.ID] = fmt.Sprintf("%s#%d", m.Cluster, i+1)
		}
	}
	return labels
}

// isTooLate compares whole seconds, because people copy the time from a listing.
func (c *Choice) isTooLate(t time.Time) bool {
	return !c.At.IsZero() && t.Truncate(time.Second).After(c.At)
}

// byCluster groups the backups whose manifests are intact. A cluster can replace all of its nodes over time, so a
// backup belongs to a group if it shares a node with any backup of the group.
func byCluster(all []repo.Backup) (clusters [][]*repo.Manifest) {
	for _, b := range all {
		if b.Manifest == nil {
			continue
		}
		merged := []*repo.Manifest{b.Manifest}
		clusters = slices.DeleteFunc(clusters, func(series []*repo.Manifest) bool {
			isSame := slices.ContainsFunc(series, b.Manifest.SameCluster)
			if isSame {
				merged = append(merged, series...)
			}
			return isSame
		})
		slices.SortFunc(merged, func(a, b *repo.Manifest) int { return strings.Compare(a.ID, b.ID) })
		clusters = append(clusters, merged)
	}
	return clusters
}

// damageAfter looks for a backup that has a damaged manifest, is newer than the given backup, and could have been the
// right choice. It returns the error of that manifest.
func (c *Choice) damageAfter(all []repo.Backup, id string) error {
	for _, b := range slices.Backward(all) {
		stamp, _, _ := strings.Cut(b.ID, "-")
		began, _ := time.Parse("20060102T150405Z", stamp) // An invalid time parses as zero, which is never too late.
		if b.Manifest == nil && b.ID > id && !c.isTooLate(began) {
			return b.Err
		}
	}
	return nil
}

func (c *Choice) errSeveralClusters(s repo.Store, clusters [][]*repo.Manifest, labels map[string]string) error {
	slices.SortFunc(clusters, func(a, b []*repo.Manifest) int { return strings.Compare(c.best(b).ID, c.best(a).ID) })
	var choices []string
	for _, series := range clusters {
		newest := c.best(series)
		r := Describe(newest)
		choices = append(choices, fmt.Sprintf("--backup %s (the newest of %s of cluster %s, with %s, %s and %v)",
			newest.ID, display.Plural(len(series), "backup"), display.Text(cmp.Or(labels[newest.ID], newest.Cluster)),
			display.Plural(int(r.Live), "object"), display.Plural(len(r.FileSystems), "file system"), display.Size(r.Size)))
	}
	return &foci.Error{
		Kind: foci.Conflict, Where: s.String(), Msg: fmt.Sprintf("the repository has backups of %d different clusters", len(clusters)),
		Fix: "choose one with " + strings.Join(choices, " or "),
	}
}
