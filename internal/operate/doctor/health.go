package doctor

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/remedy"
	"github.com/foci-store/foci/internal/protocol/report"
)

// Thresholds for early warnings.
const (
	maxClockSkew = time.Second // clock skew relative to the other nodes
	minFileLimit = 4096        // minimum open file limit; large clusters need more
	maxFileUsage = 0.8         // maximum used fraction of the open file limit
)

// usualFileLimit is the open file limit that the manual recommends.
const usualFileLimit = 65536

// Reported returns the problems that the nodes report about themselves. [Examine] finds the nodes
// that do not respond.
func Reported(nodes []peer.NodeStatus, l *topology.LayoutStatus, now time.Time) []Finding {
	e := examination{}
	e.keepers(l)
	nodes = topology.ByDisk(l.Automatic, nodes)
	e.outdatedDisks = countOutdated(nodes)
	for n := range topology.Responding(nodes) {
		e.clock(n)
		e.epoch(n, l)
		e.hungDisks(n)
		e.disks(n)
		e.shards(n)
		e.doubts(n)
		e.found = append(e.found, RunningOut(n, now)...)
		e.found = append(e.found, Proxies(n)...)
		e.denyList(n)
		e.authFiles(n)
		e.masterKeys(n)
		e.restart(n)
		e.keeperVote(n, l, now)
		e.files(n)
	}
	e.slowDisks(nodes)
	e.growth(nodes)
	e.stuckMoves(nodes, l)
	e.stuckChange(nodes, l)
	e.pausedConversion(nodes, l)
	e.historyLimit(nodes)
	e.outOfSync(nodes, l, now)
	e.versions(nodes)
	return e.found
}

func (e *examination) clock(n *peer.NodeStatus) {
	off := n.Node.ClockOff
	if off.Abs() < maxClockSkew {
		return
	}
	way, states := "ahead of", ""
	if off < 0 {
		way = "behind"
	}
	if n.Node.NotVoting != "" {
		states = ", so the node takes no part in reads and writes"
	}
	e.add(WrongClock, nodeNamed(n.Name), fmt.Sprintf("the node's clock is %v %s the other nodes%s", off.Abs().Round(time.Millisecond), way, states),
		do("set the clock, and run a time service on that machine (chrony, systemd-timesyncd)"))
}

// keepers reports a lost keeper majority, which blocks layout changes.
func (e *examination) keepers(l *topology.LayoutStatus) {
	var down []string
	for i := range l.Keepers {
		if k := &l.Keepers[i]; !k.Up {
			down = append(down, k.Name)
		}
	}
	if 2*len(down) < len(l.Keepers) || len(down) == 0 {
		return
	}
	keepers, thing := "keepers", "keepers"
	if l.Automatic {
		keepers, thing = "voting nodes", OfCluster
	}
	e.add(KeepersDown, cluster,
		fmt.Sprintf("%d of %d %s are down (%s): the layout cannot be changed, and buckets cannot be created", len(down), len(l.Keepers), keepers, strings.Join(down, ", ")),
		do("start these nodes"), lose("if they are permanently lost, replace them with %v", recoverLayout)).Thing = thing
}

// recoverLayout is a command that discards the layout changes that only the lost keepers have.
const recoverLayout remedy.Command = "foci layout recover"

// epoch reports a node that uses an old layout, or is out of quorum although its clock is correct.
func (e *examination) epoch(n *peer.NodeStatus, l *topology.LayoutStatus) {
	switch {
	case n.Node.DiskEpoch != 0:
		e.lostLayout(n, l.Automatic)
	case n.Node.NotVoting != "" && n.Node.ClockOff.Abs() < maxClockSkew:
		e.add(LayoutOutdated, nodeNamed(n.Name), n.Node.NotVoting,
			do("see %v", see("foci layout show")), do("for recent changes, see %v", see("foci layout history")))
	case n.Node.Epoch < l.Epoch:
		f := e.add(LayoutOutdated, nodeNamed(n.Name), "the node lacks the latest "+display.Plural(int(l.Epoch-n.Node.Epoch), "layout change"),
			do("if this persists, the node is not receiving updates from the other nodes: see %v", see("foci mesh --node %s", n.Name)))
		f.Detail = fmt.Sprintf("the node uses layout epoch %d, but the latest epoch is %d", n.Node.Epoch, l.Epoch)
	}
}

func (e *examination) disks(n *peer.NodeStatus) {
	for i := range n.Node.Backends {
		b := &n.Node.Backends[i]
		subject := diskOf(n, b)
		switch {
		case b.Hung: // reported by hungDisks
		case b.Opening != "":
			e.add(DiskOpening, subject, "the disk is not in service yet: "+problemOf(b, b.NotReady), do("wait until the disk joins by itself, and keep the other nodes running"))
			continue
		case b.NotReady != "":
			e.add(DiskOut, subject, "the disk is out of service: "+problemOf(b, b.NotReady), e.remedyFor(n, b)...).Detail = b.NotReady
			if b.Refusal.Cause != report.RefusalUnconfirmed {
				continue // Skip the other checks: the backend's records cannot be repaired individually.
			}
		default:
			e.space(n, b)
		}
		e.failingDisk(n, b)
		if b.Damaged > 0 {
			e.add(RecordsDamaged, subject, fmt.Sprintf("the disk has %d damaged records", b.Damaged), damageRemedy(b)...)
		}
		if b.ScrubLate {
			e.add(ScrubLate, subject, fmt.Sprintf("the scrub is late and has read %.0f%% of the log, so damage may stay unnoticed", 100*b.ScrubPart),
				do("raise or remove rate under [scrub] in foci.toml"),
				do("if no rate is set, reduce the load on the disk, or increase every under [scrub]"),
				do("for the progress, see %v", seeScrub))
		}
		e.indexPlace(subject, b)
		if b.IndexWrong != "" {
			e.add(IndexWrong, subject, "the index disagrees with the log: "+b.IndexWrong, do("restart the node, which rebuilds the index"))
		}
	}
}

func (e *examination) files(n *peer.NodeStatus) {
	open, limit := n.Node.OpenFiles, n.Node.MaxFiles
	if limit == 0 || limit >= minFileLimit && float64(open) < maxFileUsage*float64(limit) {
		return
	}
	// Go raises a process's soft limit to the hard limit, so the step has to raise the hard limit, which needs root.
	advised := max(usualFileLimit, 2*limit)
	f := e.add(FileLimitLow, nodeNamed(n.Name), fmt.Sprintf("the node has %d files and connections open, and its limit is %d", open, limit),
		do("set LimitNOFILE=%d in the node's systemd unit, run %v, and restart the node", advised, run("systemctl daemon-reload")),
		do("without systemd, run %v as root, and restart the node from that shell", run("ulimit -n %d", advised)),
		do("for a container, pass --ulimit nofile=%d to the container engine", advised))
	if float64(open) < maxFileUsage*float64(limit) {
		f.Risks = []Risk{riskFileLimit.of(n.Name, limit)}
	}
}

// versions finds an upgrade that was not finished.
func (e *examination) versions(nodes []peer.NodeStatus) {
	with := map[string][]string{}
	var builds []string
	for n := range topology.Responding(nodes) {
		build := n.Node.Build
		if build == "" {
			build = "an unknown version"
		}
		if with[build] == nil {
			builds = append(builds, build)
		}
		with[build] = append(with[build], n.Name)
	}
	if len(builds) < 2 {
		return
	}
	slices.Sort(builds)
	var parts []string
	for _, b := range builds {
		parts = append(parts, b+" on "+strings.Join(with[b], ", "))
	}
	f := e.add(VersionsDiffer, Subject{Type: "nodes"}, "the nodes run different versions: "+strings.Join(parts, "; "), do("finish the upgrade, node by node"))
	f.Risks = nameRisks(builds)
}
