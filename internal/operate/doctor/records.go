package doctor

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/backup/held"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/filesys/fsadmin"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/identity/openid"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/remote/backupplan"
	"github.com/foci-store/foci/internal/remote/destination"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/s3/accesslog"
	"github.com/foci-store/foci/internal/s3proto/iam"
)

// readTimeout keeps a bucket without a quorum from delaying the other findings.
const readTimeout = 5 * time.Second

// aclsAtOnce is how many ACLs are read concurrently.
const aclsAtOnce = 32

// Records holds the results of the checks that make requests of their own. The zero value means that no such check has
// run.
type Records struct {
	jobs         []job.Status
	repositories backupplan.Known
	trial        *Trial                  // trial is nil unless the cluster is a trial restore.
	healing      *topology.HealingStatus // healing is nil if the check of healing has failed.
	usage        map[string]client.Usage // usage is nil unless a bucket has versions or a quota, and the usage could be read.
	results      []result                // results has one entry for each row of the checks table.
}

type result struct {
	found []Finding
	err   error
}

// reader is the input and the output of the checks. Each check sets only its own fields of the records.
type reader struct {
	*Records
	client  *client.Client
	session *client.Session
	layout  *layout.Snapshot
	nodes   []peer.NodeStatus
}

// The names of the checks that other code refers to.
const (
	layoutCheck  = "layout changes"
	jobsCheck    = "jobs and backups"
	healingCheck = "healing"
)

// checks lists the checks that make requests of their own. They run concurrently. A check that fails may still return
// the findings that it has.
var checks = []struct {
	name string
	// stored reports that the check reads objects. Without a quorum it is skipped, instead of waiting for its timeout.
	stored bool
	run    func(*reader, context.Context) ([]Finding, error)
}{
	{"secrets", true, (*reader).checkSecrets},
	{listingsCheck, false, (*reader).checkListings},
	{"snapshot schedules", true, (*reader).checkSchedules},
	{"access logs", true, (*reader).checkAccessLogs},
	{"ACLs", true, (*reader).checkACLs},
	{"quotas", true, (*reader).checkQuotas},
	{"sizes of buckets", true, (*reader).checkBuckets},
	{"restores", true, (*reader).checkRestore},
	{jobsCheck, true, (*reader).checkJobs},
	{"expiry dates", true, (*reader).checkStoredExpiries},
	{"gateways", false, (*reader).checkClients},
	{healingCheck, false, (*reader).checkHealing},
}

// ReadRecords runs the checks that make requests of their own. Most of them need an administrator's credential.
func ReadRecords(ctx context.Context, cl *client.Client, l *layout.Snapshot, nodes []peer.NodeStatus) Records {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	all := Records{results: make([]result, len(checks))}
	r := &reader{Records: &all, client: cl, session: cl.Session(client.SessionOptions{}), layout: l, nodes: nodes}
	var running sync.WaitGroup
	readable := (&topology.ClusterState{Layout: l, Nodes: nodes}).HasQuorum("")
	for i, c := range checks {
		if c.stored && !readable {
			all.results[i].err = errNoQuorum
			continue
		}
		running.Go(func() { all.results[i].found, all.results[i].err = c.run(r, ctx) })
	}
	running.Wait()
	return all
}

// checkBuckets reads the sizes of the buckets, which show full quotas and the space of old versions.
func (r *reader) checkBuckets(ctx context.Context) (_ []Finding, err error) {
	for _, b := range r.layout.Buckets {
		if !b.Removed && (b.Versioning != record.VersioningOff || b.Quota != layout.Quota{}) {
			r.usage, err = r.session.Usages(ctx)
			maps.DeleteFunc(r.usage, func(name string, _ client.Usage) bool { return rights.IsReserved(name) })
			return BucketQuotas(r.layout.Layout, r.usage), err
		}
	}
	return nil, nil
}

var errNoQuorum = foci.Errorf(foci.NoQuorum, "the users and settings have no quorum")

// errPending is the result of a check that has not run yet.
var errPending = errors.New("the check is still running")

// result returns the result of one row of the checks table.
func (r *Records) result(row int) result {
	if r.results == nil {
		return result{err: errPending}
	}
	return r.results[row]
}

// errOf returns the error of the check with the given name.
func (r *Records) errOf(name string) error {
	for i, c := range checks {
		if c.name == name {
			return r.result(i).err
		}
	}
	return foci.Errorf(foci.Internal, "there is no check %q", name)
}

func (r *reader) checkSecrets(ctx context.Context) ([]Finding, error) {
	users := account.Users{Session: r.session}
	names, err := users.LockedOut(ctx, r.nodes)
	found := LockedOut(names)
	if err != nil {
		return found, err
	}
	keys, keysErr := users.LockedOutKeys(ctx, r.nodes)
	providers, providersErr := openid.Store{Session: r.session}.LockedOut(ctx, r.nodes)
	destinations, err := destination.NewStore(r.session).LockedOut(ctx, r.nodes)
	found = append(found, LockedOutAccess(keys, providers)...)
	return append(found, LockedOutDestinations(destinations)...), errors.Join(keysErr, providersErr, err)
}

func (r *reader) checkAccessLogs(ctx context.Context) ([]Finding, error) {
	problems, more, err := accesslog.Check(ctx, r.session, CheckedLogs, time.Now())
	return AccessLogs(problems, more), err
}

func (r *reader) checkACLs(ctx context.Context) ([]Finding, error) {
	settings := catalog.New(r.session, time.Now)
	buckets, err := settings.WithOldACLs(ctx)
	acls := make([]iam.ACL, len(buckets))
	var eg errgroup.Group
	eg.SetLimit(aclsAtOnce)
	for i, bucket := range buckets {
		eg.Go(func() (err error) {
			acls[i], err = settings.InheritedACL(ctx, bucket)
			return err
		})
	}
	err = errors.Join(err, eg.Wait())
	var found []BucketACL
	for i, acl := range acls {
		if len(acl) > 0 {
			found = append(found, BucketACL{Bucket: buckets[i], IsPublic: acl.Public()})
		}
	}
	return BucketACLs(found), err
}

func (r *reader) checkQuotas(ctx context.Context) ([]Finding, error) {
	all, err := bucketlayout.PrefixUsages(ctx, r.session)
	return append(Quotas(all), MaxRetentions(peer.Of(r.session.Client()).Layout().Layout)...), err
}

func (r *reader) checkRestore(ctx context.Context) ([]Finding, error) {
	_, err := r.session.Stat(ctx, rights.Restoring)
	switch {
	case err == nil:
		return []Finding{RestoreFinding()}, nil
	case !errors.Is(err, foci.NotFound):
		return nil, err
	}
	jobs := job.Store{Session: r.session}
	trial, err := jobs.Trial(ctx)
	if err != nil {
		return nil, err
	}
	var found []Finding
	var covered []held.Kind // covered lists the kinds that the finding about the trial describes.
	if trial != nil {
		all, _ := jobs.List(ctx) // The check of the jobs reports the error.
		r.trial = DescribeTrial(trial, all)
		found, covered = append(found, r.trial.Finding()), []held.Kind{held.Takeover, held.Job}
	}
	waits, err := held.Any(ctx, r.session, covered...)
	if waits {
		found = append(found, UnconfirmedFinding())
	}
	return found, err
}

func (r *reader) checkSchedules(ctx context.Context) ([]Finding, error) {
	failing, err := fsadmin.FailingSchedules(ctx, r.client, r.layout.Layout)
	return Schedules(failing), err
}

func (r *reader) checkHealing(ctx context.Context) (_ []Finding, err error) {
	if r.healing, err = topology.Healing(ctx, r.client); err != nil {
		return Planned(r.layout, r.nodes, false), err
	}
	if r.healing.GapsPending {
		err = errPending
	}
	healingByDisk(r.healing, r.layout)
	isFinal := r.healing.Placement != nil && r.healing.Placement.Final && r.healing.Placement.Epoch >= r.layout.Epoch
	return slices.Concat(Healing(r.healing, r.nodes), Planned(r.layout, r.nodes, isFinal), Rebuilds(r.healing)), err
}

func (r *reader) checkJobs(ctx context.Context) (_ []Finding, err error) {
	r.jobs, err = job.Store{Session: r.session}.Statuses(ctx)
	if err == nil {
		r.repositories, err = backupplan.ReadKnown(ctx, r.session)
	}
	recovery := peer.Of(r.session.Client()).Layout().Recovery
	return slices.Concat(Jobs(r.jobs), ManualBackups(r.repositories, time.Now()), RecoveryKey(recovery)), err
}

// LacksAlerts reports that the jobs have been read, and that none of them sends alerts.
func (r *Records) LacksAlerts() bool {
	return r.errOf(jobsCheck) == nil && !slices.ContainsFunc(r.jobs, func(j job.Status) bool { return j.Kind == job.Alerts })
}
