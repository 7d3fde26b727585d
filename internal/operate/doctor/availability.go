package doctor

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/remote/backupplan"
)

// A summary says that all data is available only if both the outage check and the doubt check find nothing. The reports
// of the nodes explain most outages. Test listings find the remaining outages, including outages that a node fails to
// report because it runs another release.

const listingsCheck = "listings"

// probePrefix matches no key in practice, so a test listing costs a backend one seek in its index.
const probePrefix = "foci-status-probe/"

func (o *Observation) state() *topology.ClusterState {
	return &topology.ClusterState{Layout: o.Snapshot, Nodes: o.Nodes}
}

// outage says why requests fail, or returns "".
func (o *Observation) outage(found []Finding, safety *topology.Safety) string {
	subject, cutOff := topology.Subject(o.Snapshot.IsAutomatic(), safety.Bucket), o.state().CutOff()
	switch {
	case o.state().LostEpoch() != 0:
		return "reads and writes fail, because the layout is older than the disks"
	case safety.Access == topology.Unavailable:
		return "reads and writes fail in " + subject + ", because too many disks or nodes are down or being filled"
	case cutOff != "":
		return "requests through node " + cutOff + " fail, because it reaches too few of the other nodes"
	case safety.Access == topology.Keyless:
		return "requests for encrypted objects fail in " + subject + ", because too few nodes have the master key"
	case foci.KindOf(o.Records.errOf(listingsCheck)) == foci.NoQuorum:
		return "listings fail, and foci doctor shows the error"
	case o.anyBackend(func(b *report.BackendReport) bool { return b.LostRecords > 0 }):
		return "some objects cannot be read, because too few of their shards respond"
	case safety.Access == topology.Unwritable:
		return "writes fail in " + subject + ", because too many disks are full or down"
	case has(found, S3CertificateExpired):
		return "S3 clients cannot connect to at least one gateway, because its certificate has expired"
	case o.anyBackend(func(b *report.BackendReport) bool { return b.Irreparable > 0 }):
		return "some objects cannot be read, because no replica is intact"
	}
	return ""
}

// doubt says why some data may be unavailable, or returns "".
func (o *Observation) doubt(s *Summary, safety *topology.Safety) string {
	// A backup reads every new object, so it can discover a loss that no node knows about, such as a chunk that all
	// groups lack.
	missesData := func(r backupplan.Report) bool {
		return r.Problems[backupplan.Incomplete] != "" || r.Problems[backupplan.Failing] != ""
	}
	switch {
	case o.anyBackend(func(b *report.BackendReport) bool { return b.Damaged > 0 || b.Unconfirmed > 0 || b.IndexWrong != "" }):
		return "some records are damaged or in doubt, and may be unreadable"
	case has(s.Findings, RestoreUnfinished):
		return "the restore of a backup is unfinished, so objects may be missing"
	case safety.Access == topology.Uncertain:
		return "so many shards are missing in " + topology.Subject(o.Snapshot.IsAutomatic(), safety.Bucket) + " that some objects may be unreadable"
	case slices.ContainsFunc(s.Skipped, func(c Skipped) bool { return c.Check == listingsCheck && !c.Denied }):
		return "a test listing has not finished, so some data may be unavailable"
	case slices.ContainsFunc(s.Backups, missesData) && safety.Reduced:
		return "redundancy is reduced, and a backup has failed or lacks data"
	case slices.ContainsFunc(s.Backups, missesData):
		return "all disks respond, but a backup has failed or lacks data"
	}
	return ""
}

func has(found []Finding, code Code) bool {
	return slices.ContainsFunc(found, func(f Finding) bool { return f.Code == code })
}

func (o *Observation) anyBackend(matches func(*report.BackendReport) bool) bool {
	return slices.ContainsFunc(topology.BackendReports(o.Nodes), matches)
}

// isDataMissing reports whether the working disks may lack data. Any disk that is out of service may then have the only
// copy.
func (o *Observation) isDataMissing() bool {
	access := o.state().Access()
	return access == topology.Unavailable || access == topology.Uncertain || o.state().LostEpoch() != 0 ||
		o.anyBackend(func(b *report.BackendReport) bool { return b.LostRecords > 0 || b.Irreparable > 0 || b.Unconfirmed > 0 })
}

// checkListings lists one bucket of each set of groups. Unlike a read, a listing needs a quorum in every token range.
// The error has the kind NoQuorum only if the replicas have returned errors, and not if they were merely slow.
func (r *reader) checkListings(ctx context.Context) ([]Finding, error) {
	if (&topology.ClusterState{Layout: r.layout, Nodes: r.nodes}).Access() == topology.Unavailable {
		return nil, foci.Errorf(foci.NotReady, "too many disks or nodes are out of quorum")
	}
	untimed, cancel := context.WithCancel(context.WithoutCancel(ctx)) // Drop the deadline, which would make a slow listing fail with NoQuorum.
	defer cancel()
	defer context.AfterFunc(ctx, cancel)()
	session := r.client.Session(client.SessionOptions{Timeout: client.Off})
	buckets := probedBuckets(r.layout)
	denials := make([]error, len(buckets))
	var listing errgroup.Group
	for i, bucket := range buckets {
		listing.Go(func() error {
			_, err := session.ListPage(untimed, bucket, client.ListOptions{Prefix: probePrefix, Limit: 1})
			switch {
			case err != nil && ctx.Err() != nil:
				return foci.Errorf(foci.Canceled, "the disks did not complete a listing of bucket %s in time", bucket)
			case foci.KindOf(err) == foci.Denied: // A denial must not hide the failure of another listing.
				denials[i] = err
				return nil
			}
			return err
		})
	}
	if err := listing.Wait(); err != nil {
		return nil, err
	}
	return nil, cmp.Or(denials...)
}

// probedBuckets returns a bucket for each set of groups. It also returns one bucket that is being created, because the
// requests to such a bucket wait for the keepers.
func probedBuckets(l *layout.Snapshot) []string {
	usual := l.SetOf(layout.DefaultBucket)
	bySet := map[uint32]string{0: reserved.Bucket}
	bySet[usual] = anyBucket(l)
	var creating []string
	for name, b := range l.Buckets {
		switch set := l.SetOf(name); {
		case b.Creating != nil:
			creating = []string{name}
		case set != 0 && set != usual && !b.Removed && b.Export == nil:
			bySet[set] = max(bySet[set], name)
		}
	}
	return slices.AppendSeq(creating, maps.Values(bySet))
}
