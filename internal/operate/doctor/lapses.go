package doctor

import (
	"cmp"
	"fmt"
	"math/bits"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/remedy"
	"github.com/foci-store/foci/internal/remote/job"
)

// These limits match the Prometheus alerts FociReplicasDiffer and FociJobBehind. Each is added to the task's own interval.
const (
	maxUnsynced  = time.Hour
	maxMirrorLag = 6 * time.Hour
)

func (e *examination) restart(n *peer.NodeStatus) {
	if why := n.Node.RestartError; why != "" {
		e.add(RestartWouldFail, nodeNamed(n.Name), "the node will not start again: "+why,
			do("correct the file before the node restarts"), do("for the exact error, see %v", see("foci events")))
	}
}

// A keeper gets time to join after its node has started, and after a layout change, which may have appointed the keeper.
// The second period is short, so that an unrelated change does not end an alert.
const (
	joinAfterStart  = 2 * time.Minute
	joinAfterChange = 30 * time.Second
)

// keeperVote reports a keeper that responds but does not vote, as after an error of its directory.
func (e *examination) keeperVote(n *peer.NodeStatus, l *topology.LayoutStatus, now time.Time) {
	justChanged := len(l.History) > 0 && now.Sub(l.History[len(l.History)-1].Time).Abs() < joinAfterChange
	if justChanged || n.Node.Uptime < joinAfterStart {
		return
	}
	i := slices.IndexFunc(l.Keepers, func(k topology.KeeperStatus) bool { return k.ID == n.ID && k.Up && !k.Joined })
	if i < 0 {
		return
	}
	up, voters := 0, 0
	for _, k := range l.Keepers {
		if k.Up {
			up++
		}
		if k.Joined {
			voters++
		}
	}
	steps := remedy.Steps{do("start any node that is down"), do("otherwise search the log of %s for errors, fix the cause, and restart that node", n.Name)}
	switch trouble := l.Keepers[i].Trouble; {
	case trouble != "":
		steps = remedy.Only("on %s, %s", n.Name, trouble)
	case up == len(l.Keepers) && 2*voters <= up: // A keeper with a new directory can get the log only from a majority.
		steps = remedy.Steps{lose("most voting nodes have lost their logs of layout changes, or found them damaged: run %v", recoverLayout)}
	}
	f := e.add(KeeperNotVoting, nodeNamed(n.Name), "the node runs but does not vote; healing and other layout changes need a majority of the votes", steps...)
	if !l.Automatic {
		f.Thing = "keeper " + n.Name
	}
}

// outOfSync reports only the worst pair of backends, because one bad disk forms a pair with most other disks. It
// ignores a pair if foci status already shows the cause of the pair's delay, such as a node that is down.
func (e *examination) outOfSync(nodes []peer.NodeStatus, l *topology.LayoutStatus, now time.Time) {
	type disk struct {
		name   string
		group  foci.Group
		uptime time.Duration
	}
	working := map[foci.BackendID]disk{}
	for i := range nodes {
		n := nodes[i].Node
		if n == nil || n.NotVoting != "" {
			continue
		}
		for j := range n.Backends {
			if b := &n.Backends[j]; b.NotReady == "" && b.ReadOnly == "" {
				working[b.ID] = disk{nodes[i].Name + " " + b.Dir, b.Group, n.Uptime}
			}
		}
	}
	// With manual placement, an absent disk counts as the cause of every delay in its group.
	incomplete := map[foci.Group]bool{}
	for i := range l.Backends {
		if b := &l.Backends[i]; !l.Automatic && working[b.ID].uptime < maxUnsynced {
			incomplete[b.Group] = true
		}
	}
	var worst time.Duration
	var pair string
	disks := topology.DiskIDs(l)
	for n := range topology.Responding(nodes) {
		s := &n.Node.OldestSync
		own, other := working[cmp.Or(disks[s.Backend], s.Backend)], working[cmp.Or(disks[s.With], s.With)]
		if incomplete[other.group] {
			continue
		}
		// A node that has just returned gets time to catch up. A disk that does not work has no uptime.
		if age := min(now.Sub(s.Time), own.uptime, other.uptime); age > max(worst, s.Every+maxUnsynced) {
			worst, pair = age, own.name+" and "+other.name
		}
	}
	if worst > 0 {
		f := e.add(ReplicasOutOfSync, Subject{Type: "replicas"},
			fmt.Sprintf("%s have not been synchronized for %s, so some objects may lack a copy", pair, display.Duration(worst.Truncate(time.Minute))),
			do("for the cause, see %v; fix the cause, and synchronize the disks with %v", see("foci repair status"), runRepair))
		// A round can take hours in a very large cluster. Each doubling of the time counts as a new risk, which must be
		// accepted again.
		f.Risks = gradedRisks(riskSlowRounds.of(), bits.Len64(uint64(worst/maxUnsynced)))
	}
}

// RestoreFinding returns the finding for a cluster in which the restore of a whole backup has begun and has not finished.
func RestoreFinding() Finding {
	return New(RestoreUnfinished, cluster,
		"objects and their locks may be missing; garbage collection, lifecycle rules, access logs and scheduled backups wait for the restore",
		do("if the restore is still running, wait for it; otherwise resume it with %v, naming the same backup as before", run("foci restore LOCATION")),
		do("if that backup is gone, restore another backup into a new cluster"))
}

const confirmRestore remedy.Command = "foci confirm-restore"

// UnconfirmedFinding returns the finding for a cluster in which restored access, rules or jobs are switched off.
func UnconfirmedFinding() Finding {
	return New(AccessHeld, cluster, "foci confirm-restore is pending, so restored access, lifecycle rules or jobs are switched off",
		do("review them and switch them on with %v", confirmRestore))
}

// lapsedJob returns a finding if a job that is not stuck still fails to do its work in time. The risks name the job's ID,
// because a later job can have the same name.
func lapsedJob(s *job.Status) []Finding {
	subject, name, lag := named(string(s.Kind), s.Name), word(s.Name), display.Duration(s.Lag.Round(time.Second))
	var f Finding
	switch {
	case s.Health == job.Paused:
		resume := do("end the pause with %v", run("foci jobs resume %s", name))
		f = New(JobPaused, subject, s.Reason+"; the lag is "+lag, resume)
		// The risk names this pause only. Accepting it must not hide a later pause, which someone may forget to end.
		f.Risks = []Risk{riskPaused.of(s.ID, s.Job.Resumed.UTC().Format(time.RFC3339Nano))}
		if s.Job.Failback.Active && !s.Job.Failback.Complete {
			f.SetSteps(do("complete the failback with %v, then %v", run("foci mirror failback %s", name), resume))
		} else if s.Kind != job.Lifecycle { // The gateways would recreate a removed lifecycle job.
			f.addSteps(do("if the job is obsolete, remove it with %v", run("foci jobs rm %s", name)))
		}
	case (s.Kind == job.Mirror || s.Kind == job.FileSystemMirror) && s.Lag > s.Job.Interval+maxMirrorLag:
		f = New(MirrorLagging, subject, "the destination may lack the changes of the last "+lag,
			do("for the progress, see %v; lift any limit with %v, or give the destination a faster connection",
				see("foci jobs show %s", name), run("foci mirror set %s --bandwidth 0", name)))
		// The first copy and a requested comparison take days in a large bucket, and the lag grows meanwhile.
		switch {
		case !s.Through.After(s.Job.Start.Time):
			f.Severity, f.Why = Note, "the first copy has not finished yet"
		case s.Comparing != "" && s.Through.Equal(s.Job.CompareAsked):
			f.Severity, f.Why = Note, "a requested comparison of all keys has been running for "+lag
		default:
			f.Risks = []Risk{riskHoursBehind.of(s.ID)}
			if s.Lag > s.Job.Interval+48*time.Hour {
				f.Risks = append(f.Risks, riskDaysBehind.of(s.ID))
			}
		}
	default:
		return nil
	}
	return []Finding{f}
}
