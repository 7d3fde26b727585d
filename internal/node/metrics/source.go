package metrics

import (
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/latency"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// Source provides the snapshots that are exported. A node implements it.
type Source interface {
	Status() status.Node
	Mesh() mesh.Stats
	Txns() status.Txns
	Comparisons() []status.Comparison
	// NameOf returns a node's name in the layout, or its id if it has no name.
	NameOf(foci.NodeID) string
}

// maxChannels bounds the channels that get their own series; it is enough for 300 links. Further
// channels are counted, and still contribute to their link's totals.
const maxChannels = 4096

// collector turns snapshots into metrics.
type collector struct{ source Source }

// Describe implements prometheus.Collector.
func (c collector) Describe(out chan<- *prometheus.Desc) {
	for _, m := range all {
		out <- m.desc
	}
}

// Collect implements prometheus.Collector.
func (c collector) Collect(out chan<- prometheus.Metric) {
	c.node(out)
	c.comparisons(out)
	c.mesh(out)
	c.txns(out)
	if s, ok := c.source.(S3Source); ok {
		for call, took := range s.S3Calls() {
			s3Calls.emitCounts(out, &took, call.Operation, strconv.Itoa(call.Status))
		}
	}
}

// S3Source is a Source that serves S3 clients, too.
type S3Source interface {
	S3Calls() map[S3Call]latency.Counts
}

// S3Call identifies S3 requests by operation and response status.
type S3Call struct {
	Operation string // S3 operation name, or "unknown"
	Status    int    // HTTP status code
}

var s3Calls = histogram("s3_seconds", "Requests of S3 clients by the time until their answer was written. The operation is as S3 names it, the status that of HTTP.", "operation", "status")

var (
	nodeInfo  = gauge("node_info", "1; the labels name the node.", "id", "name", "role")
	nodeEpoch = gauge("layout_epoch", "Epoch of the node's layout; 0 without one.")
	nodeUp    = gauge("node_uptime_seconds", "Time since the node's start.")
	nodeVotes = gauge("node_voting", "1 if the node votes; 0 while its clock differs from most others by over 60 s.")
	nodeHung  = gauge("node_dir_hung", "1 while the disk of the node's own directory does not respond.")
	nodeBuild = gauge("build_info", "1; the labels are the version of the binary and the protocol versions that it speaks.", "version", "protocols")
	nodeCert  = gauge("certificate_end_seconds", "When the node's own certificate ends, in seconds since 1970; absent where it has none.")
	nodeClock = gauge("node_clock_off_seconds", "How far the node's clock is ahead of most of the others; 0 while they agree.")

	chunksFreed   = counter("chunks_freed_total", "Chunks that this node has had freed in all groups, because no object names them.")
	tombstoneGone = counter("tombstones_destroyed_total", "Tombstones of removed objects that this node has had destroyed in all groups.")

	backendRecords  = gauge("backend_records", "Transactions in a backend, of objects and chunks.", "backend", "group")
	backendObjects  = gauge("backend_objects", "Objects and chunks in a backend.", "backend", "group")
	backendBytes    = gauge("backend_bytes", "Bytes of payload in a backend.", "backend", "group")
	backendSegments = gauge("backend_segments", "Segment files of a backend.", "backend", "group")
	backendQueued   = gauge("backend_queued", "Records of a backend that wait for their fsync.", "backend", "group")
	backendSyncs    = histogram("backend_fsync_seconds", "How long a backend's disk takes to sync a batch of records: each write waits for one.", "backend", "group")
	backendHints    = gauge("backend_hints", "Hints that a backend keeps: objects of which another group may lack something.", "backend", "group")
	backendDamaged  = gauge("backend_damaged_records", "Records of a backend that are known to be damaged and answer Corrupt.", "backend", "group")
	backendScrubbed = gauge("backend_scrubbed_seconds", "When the last scrub of all records of a backend ended, in seconds since 1970; 0: none has.", "backend", "group")
	backendScrub    = gauge("backend_scrub_progress", "How much of the log the scrub under way has read, 0 to 1; 0 between two scrubs.", "backend", "group")
	backendScrubLag = gauge("backend_scrub_late", "1 if the limit of the scrub's rate is too low for its period.", "backend", "group")
	backendIndex    = gauge("backend_index_wrong", "1 if a scrub found that index and log differ: the next start rebuilds the index.", "backend", "group")
	backendSums     = gauge("backend_digest_complete", "1 if the digest sums of a backend are complete; 0 while they are taken from the index.", "backend", "group")
	backendLog      = gauge("backend_log_bytes", "Bytes of all segments of a backend.", "backend", "group")
	backendLive     = gauge("backend_live_bytes", "Bytes of the segments that are content of objects; the rest is history and garbage.", "backend", "group")
	backendCompacts = gauge("backend_compacting", "1 while a segment of a backend is compacted.", "backend", "group")
	backendSlow     = gauge("backend_compaction_paused", "1 while compaction gives way to regular work.", "backend", "group")
	backendCopied   = counter("backend_compaction_copied_bytes_total", "Bytes that compaction has written again.", "backend", "group")
	backendFree     = gauge("backend_disk_free_bytes", "Bytes that are free on the disk of the backend.", "backend", "group")
	backendFreed    = counter("backend_compaction_freed_bytes_total", "Bytes of segments that compaction has removed.", "backend", "group")
	backendDropped  = counter("backend_compaction_dropped_total", "Records of history that compaction has dropped.", "backend", "group")
	backendLeft     = gauge("backend_compaction_left", "Segments that cannot be compacted, because something of them cannot be read.", "backend", "group")
	backendReadOnly = gauge("backend_read_only", "1 if a backend takes no writes, as when its disk is full.", "backend", "group")
	backendNotReady = gauge("backend_not_ready", "1 if a backend serves no requests.", "backend", "group")
	backendHung     = gauge("backend_disk_hung", "1 while a backend is out of quorum because its disk does not respond.", "backend", "group")
	backendMoving   = gauge("backend_moving", "1 while a backend copies a part of its group that it is to take over, 2 while it owns that and does not vote there yet; else 0.", "backend", "group")
	backendMoved    = gauge("backend_moved_objects", "Objects that the backend has brought for that, since it began or its node was started.", "backend", "group")
)

func (c collector) node(out chan<- prometheus.Metric) {
	s := c.source.Status()
	nodeInfo.emit(out, 1, s.ID.String(), s.Name, s.Role.String())
	nodeBuild.emit(out, 1, s.Build, s.Protocols.String())
	if !s.Certificate.IsZero() {
		nodeCert.emit(out, float64(s.Certificate.Unix()))
	}
	nodeEpoch.emit(out, float64(s.Epoch))
	nodeUp.emit(out, s.Uptime.Seconds())
	nodeVotes.emit(out, number(s.NotVoting == ""))
	nodeHung.emit(out, number(s.DirHung != ""))
	nodeClock.emit(out, s.ClockOff.Seconds())
	chunksFreed.emit(out, float64(s.Freed))
	tombstoneGone.emit(out, float64(s.Destroyed))
	for i := range s.Backends {
		b := &s.Backends[i]
		labels := []string{b.ID.String(), strconv.FormatUint(uint64(b.Group), 10)}
		backendRecords.emit(out, float64(b.Records), labels...)
		backendObjects.emit(out, float64(b.Objects), labels...)
		backendBytes.emit(out, float64(b.Bytes), labels...)
		backendSegments.emit(out, float64(b.Segments), labels...)
		backendQueued.emit(out, float64(b.Queued), labels...)
		backendSyncs.emitCounts(out, &b.Syncs, labels...)
		backendHints.emit(out, float64(b.Hints), labels...)
		backendDamaged.emit(out, float64(b.Damaged), labels...)
		backendScrubbed.emit(out, float64(b.Scrubbed)/1e9, labels...)
		backendScrub.emit(out, b.ScrubPart, labels...)
		backendScrubLag.emit(out, number(b.ScrubLate), labels...)
		backendIndex.emit(out, number(b.IndexWrong != ""), labels...)
		backendSums.emit(out, number(b.LiveSum != ""), labels...)
		backendLog.emit(out, float64(b.LogBytes), labels...)
		backendLive.emit(out, float64(b.LiveBytes), labels...)
		backendCompacts.emit(out, number(b.Compacts > 0), labels...)
		backendSlow.emit(out, number(b.Paused != ""), labels...)
		backendCopied.emit(out, float64(b.Copied), labels...)
		backendFree.emit(out, float64(b.Free), labels...)
		backendFreed.emit(out, float64(b.Freed), labels...)
		backendDropped.emit(out, float64(b.Dropped), labels...)
		backendLeft.emit(out, float64(b.Left), labels...)
		backendReadOnly.emit(out, number(b.ReadOnly != ""), labels...)
		backendNotReady.emit(out, number(b.NotReady != ""), labels...)
		backendHung.emit(out, number(b.Hung), labels...)
		state, moved := moveOf(s.Moves, b.ID)
		backendMoving.emit(out, state, labels...)
		backendMoved.emit(out, moved, labels...)
	}
}

func moveOf(moves []status.Move, to foci.BackendID) (state, objects float64) {
	for i := range moves {
		if m := &moves[i]; m.Backend == to {
			return 1 + number(m.Merging), float64(m.Objects)
		}
	}
	return 0, 0
}

var (
	replicasEqual    = gauge("replicas_equal_seconds", "When the replicas of a backend and of one in another group last had the same objects, in seconds since 1970; 0: not since the start.", "backend", "with")
	replicasDiffer   = gauge("replicas_differ", "Objects that differed when they were last compared.", "backend", "with")
	replicasRepaired = counter("replicas_repaired_total", "Objects that were repaired because they differed.", "backend", "with")
)

func (c collector) comparisons(out chan<- prometheus.Metric) {
	for _, r := range c.source.Comparisons() {
		labels := []string{r.Backend.String(), r.With.String()}
		equal := 0.0
		if !r.Equal.IsZero() {
			equal = float64(r.Equal.UnixMilli()) / 1000
		}
		replicasEqual.emit(out, equal, labels...)
		replicasDiffer.emit(out, float64(r.Differ), labels...)
		replicasRepaired.emit(out, float64(r.Repaired), labels...)
	}
}

func number(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

var (
	txnSubmitted   = counter("txn_submitted_total", "Legs of transactions that were begun.")
	txnRefused     = counter("txn_refused_total", "Legs that were refused at once, because a limit was reached.")
	txnTransmitted = counter("txn_sent_total", "Requests that were sent for legs, the resent ones included.")
	txnAsked       = counter("txn_asked_total", "Questions to a replica whether it has a record, before the record is sent again.")
	txnResent      = counter("txn_resent_total", "Attempts after the first.")
	txnStalls      = counter("txn_stalls_total", "Legs without an answer for the stall time.")
	txnBackoffs    = counter("txn_backoffs_total", "Waits because a replica was busy, or the like.")
	txnParked      = counter("txn_parked_total", "Legs that began to wait for an unreachable node.")
	txnUnparked    = counter("txn_unparked_total", "Legs that were sent because their node was reachable again.")
	txnDone        = counter("txn_done_total", "Legs that were answered.")
	txnFailed      = counter("txn_failed_total", "Legs that ended with an error.")
	txnExpired     = counter("txn_expired_total", "Of the failed legs: those that reached their deadline.")
	txnLate        = counter("txn_late_total", "Answers that came after their leg had ended.")
	txnPending     = gauge("txn_pending", "Legs that are under way.")
	txnBytes       = gauge("txn_pending_bytes", "Bytes of payload that legs under way hold.")
)

func (c collector) txns(out chan<- prometheus.Metric) {
	s := c.source.Txns()
	k := &s.Counters
	for _, v := range []struct {
		m *metric
		n uint64
	}{
		{txnSubmitted, k.Submitted},
		{txnRefused, k.Refused},
		{txnTransmitted, k.Transmitted},
		{txnAsked, k.Asked},
		{txnResent, k.Resent},
		{txnStalls, k.Stalls},
		{txnBackoffs, k.Backoffs},
		{txnParked, k.Parked},
		{txnUnparked, k.Unparked},
		{txnDone, k.Done},
		{txnFailed, k.Failed},
		{txnExpired, k.Expired},
		{txnLate, k.Late},
	} {
		v.m.emit(out, float64(v.n))
	}
	txnPending.emit(out, float64(len(s.Pending)+s.More))
	txnBytes.emit(out, float64(s.Bytes))
}
