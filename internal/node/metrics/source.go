package metrics

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/latency"
	"github.com/foci-store/foci/internal/node/healer"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/remote/backupplan"
	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// Source provides the snapshots that are exported. A node implements it.
type Source interface {
	Status() report.NodeReport
	Mesh() report.MeshStatus
	PingTimes() mesh.PingTimes
	Txns() report.TxnStatus
	Comparisons() []report.ComparisonReport
	Healing() healer.Counts
	// NameOf returns a node's name in the layout, or its id if it has no name.
	NameOf(foci.NodeID) string
	// Unready returns a short reason why the node is not ready, or "" if the node is ready.
	Unready() string
}

// maxChannels limits how many channels get their own time series; it is enough for 300 links. Further
// channels are counted, and still contribute to their link's totals.
const maxChannels = 4096

// collector turns snapshots into metrics.
type collector struct {
	source           Source
	jobReader        *clusterReader[[]job.Status]
	repositoryReader *clusterReader[backupplan.Known]
	findingReader    *clusterReader[map[string]int]
	bucketReader     *clusterReader[[]BucketSize]
}

func newCollector(source Source) collector {
	return collector{
		source:           source,
		jobReader:        &clusterReader[[]job.Status]{timeout: jobsTimeout},
		repositoryReader: &clusterReader[backupplan.Known]{timeout: jobsTimeout},
		findingReader:    &clusterReader[map[string]int]{timeout: findingsTimeout, interval: findingsInterval},
		bucketReader:     &clusterReader[[]BucketSize]{timeout: bucketsTimeout, interval: bucketsInterval},
	}
}

// Describe implements prometheus.Collector.
func (c collector) Describe(out chan<- *prometheus.Desc) {
	for _, m := range all {
		out <- m.desc
	}
}

// Collect implements prometheus.Collector.
func (c collector) Collect(out chan<- prometheus.Metric) {
	status := c.source.Status()
	emitNode(out, &status)
	emitBackends(out, &status)
	c.comparisons(out, status.Backends)
	c.mesh(out)
	c.txns(out)
	c.audit(out)
	c.accessLogs(out)
	c.healing(out)
	c.jobs(out)
	c.findings(out)
	c.throttled(out)
	c.buckets(out)
	c.traffic(out)
	if s, ok := c.source.(S3Source); ok {
		for call, took := range s.S3Calls() {
			s3Calls.emitCounts(out, &took, call.Operation, strconv.Itoa(call.Status))
		}
	}
}

// S3Source is a Source for a process that also serves S3 clients.
type S3Source interface {
	S3Calls() map[S3Call]latency.Counts
}

// S3Call identifies S3 requests by operation and response status.
type S3Call struct {
	Operation string // S3 operation name, or "unknown"
	Status    int    // HTTP status code
}

var s3Calls = histogram("s3_seconds", "Latency of S3 requests until the response is written, by S3 operation name and HTTP status code.", "operation", "status")

// backendLabels are the labels of a backend's series. Automatic placement puts several backends on one disk, and
// operators know only the disk, so alerts and graphs aggregate by the "disk" label.
var backendLabels = []string{"backend", "group", "disk"}

var (
	nodeInfo         = gauge("node_info", "Always 1. The labels identify the node.", "id", "name", "role")
	nodeEpoch        = gauge("layout_epoch", "Epoch of the node's layout, or 0 if the node has no layout.")
	nodeUp           = gauge("node_uptime_seconds", "Time since the node started.")
	nodeVotes        = gauge("node_voting", "1 if the node takes part in quorums. 0 while its clock differs from most other nodes' clocks by more than 60 s.")
	nodeHung         = gauge("node_dir_hung", "1 while the disk that holds the node's directory is not responding.")
	nodeBuild        = gauge("build_info", "Always 1. The labels give the version of the binary and the protocol versions that it supports.", "version", "protocols")
	nodeCert         = gauge("certificate_end_seconds", "Expiry time of the node's certificate, as a Unix timestamp. Absent if the node has no certificate.")
	nodeCertLifetime = gauge("certificate_lifetime_seconds", "Time from the issue of the node's certificate to its expiry. Absent if the node has no certificate.")
	nodeClock        = gauge("node_clock_off_seconds", "Offset of the node's clock from most other nodes' clocks: positive if it is ahead, 0 while the clocks agree.")

	chunksFreed   = counter("chunks_freed_total", "Unreferenced chunks that this node's garbage collection has freed in all groups.")
	tombstoneGone = counter("tombstones_destroyed_total", "Tombstones, emptied chunks and erasures that this node has purged from all groups.")

	backendRecords  = gauge("backend_records", "Object and chunk transactions stored in a backend.", backendLabels...)
	backendObjects  = gauge("backend_objects", "Objects and chunks in a backend.", backendLabels...)
	backendBytes    = gauge("backend_bytes", "Bytes of payload in a backend.", backendLabels...)
	backendSegments = gauge("backend_segments", "Segment files of a backend.", backendLabels...)
	backendQueued   = gauge("backend_queued", "Records of a backend that are waiting for fsync.", backendLabels...)
	backendSyncs    = histogram("backend_fsync_seconds", "Time that a backend's disk takes to fsync a batch of records. Every write waits for one fsync.", backendLabels...)
	backendHints    = gauge("backend_hints", "Hints stored in a backend. A hint marks an object whose replica in another group may be out of date.", backendLabels...)
	backendDamaged  = gauge("backend_damaged_records", "Records of a backend that are known to be damaged. Reading such a record returns a Corrupt error.", backendLabels...)
	backendScrubbed = gauge("backend_scrubbed_seconds", "Time when the last full scrub of a backend finished, as a Unix timestamp, or 0 if no scrub has finished.", backendLabels...)
	backendScrub    = gauge("backend_scrub_progress", "Fraction of the log that the running scrub has read, from 0 to 1. 0 if no scrub is running.", backendLabels...)
	backendScrubLag = gauge("backend_scrub_late", "1 if the running scrub has exceeded the scrub period, or its rate limit is too low to finish within the period.", backendLabels...)
	backendIndex    = gauge("backend_index_wrong", "1 if a scrub found that the index does not match the log. The next start rebuilds the index.", backendLabels...)
	backendSums     = gauge("backend_digest_complete", "1 if the digest sums of a backend are complete, or 0 while they are being computed from the index.", backendLabels...)
	backendLog      = gauge("backend_log_bytes", "Bytes of all segments of a backend.", backendLabels...)
	backendLive     = gauge("backend_live_bytes", "Bytes of live object content in the segments. The rest of the segments is history and garbage.", backendLabels...)
	backendCurrent  = gauge("backend_current_objects", "Current objects in a backend, without chunks and tombstones.", backendLabels...)
	backendContent  = gauge("backend_object_bytes", "Content size of the current objects in a backend, including content that is stored in chunks.", backendLabels...)
	backendVersions = gauge("backend_versions", "Noncurrent versions and delete markers in a backend.", backendLabels...)
	backendOld      = gauge("backend_version_bytes", "Content size of the noncurrent versions in a backend, including content that is stored in chunks.", backendLabels...)
	backendChunks   = gauge("backend_chunk_bytes", "Bytes of the chunks in a backend that have not been freed.", backendLabels...)
	backendHeads    = gauge("backend_head_bytes", "Content size of the records in a backend that list chunks. Summed over a group, the chunk bytes above this value are unfinished uploads.", backendLabels...)
	backendStored   = gauge("backend_stored_bytes", "Size of the objects, versions and chunks in a backend after compression, and before erasure coding. A large object is counted in the backends that store its chunks.", backendLabels...)
	backendSaved    = gauge("backend_compression_saved_bytes", "Bytes that compression saves in a backend. Add foci_backend_stored_bytes to get the uncompressed size.", backendLabels...)
	backendGarbage  = gauge("backend_garbage_bytes", "Bytes of replaced and deleted records in the segments. Compaction frees them once they are beyond the history limit.", backendLabels...)
	backendCompacts = gauge("backend_compacting", "1 while a backend is compacting a segment.", backendLabels...)
	backendSlow     = gauge("backend_compaction_paused", "1 while compaction is yielding to foreground work.", backendLabels...)
	backendCopied   = counter("backend_compaction_copied_bytes_total", "Bytes that compaction has rewritten.", backendLabels...)
	backendFree     = gauge("backend_disk_free_bytes", "Bytes that are free on the disk of the backend.", backendLabels...)
	backendDiskLog  = gauge("backend_disk_log_bytes", "Bytes of all segments of a backend, and of the backends that automatic placement has put on the same disk.", backendLabels...)
	backendFreed    = counter("backend_compaction_freed_bytes_total", "Bytes of segments that compaction has removed.", backendLabels...)
	backendDropped  = counter("backend_compaction_dropped_total", "History records that compaction has dropped.", backendLabels...)
	backendLeft     = gauge("backend_compaction_left", "Segments that cannot be compacted because they are partly unreadable.", backendLabels...)
	backendReadOnly = gauge("backend_read_only", "1 if a backend rejects writes, for example because its disk is full.", backendLabels...)
	backendNotReady = gauge("backend_not_ready", "1 if a backend is not ready to serve requests.", backendLabels...)
	backendHung     = gauge("backend_disk_hung", "1 while a backend is out of quorum because its disk does not respond.", backendLabels...)
	backendService  = gauge("backend_disk_service_seconds", "Median time that a backend's disk needs for one operation, without queueing, in the fastest of the last five minutes. It is 0 for five minutes after a start.", backendLabels...)
	backendMoving   = gauge("backend_moving", "Rebalance state of a backend: 0 idle, 1 copying a token range that it will take over, 2 owning the range but still out of quorum for it.", backendLabels...)
	backendMoved    = gauge("backend_moved_objects", "Objects that the backend has copied in the current range transfer. The count resets when the node restarts.", backendLabels...)

	groupWorking  = gauge("backend_group_change_active", "1 if the backend takes part in the current stage of a change of groups. Otherwise the backend's other group change metrics are 0 too.", backendLabels...)
	groupProgress = gauge("backend_group_change_progress", "Fraction of the current stage of a change of groups that the backend has completed, from 0 to 1.", backendLabels...)
	groupObjects  = gauge("backend_group_change_objects", "Objects that the backend has copied in the running change of groups. The count resets when the node restarts.", backendLabels...)
	groupBytes    = gauge("backend_group_change_bytes", "Bytes that the backend has copied in the running change of groups. The count resets when the node restarts.", backendLabels...)
	groupStuck    = gauge("backend_group_change_stuck", "1 if the backend cannot finish the current stage of a change of groups with the sources that respond.", backendLabels...)
)

func emitNode(out chan<- prometheus.Metric, s *report.NodeReport) {
	nodeInfo.emit(out, 1, s.ID.String(), s.Name, s.Role.String())
	nodeBuild.emit(out, 1, s.Build, s.Protocols.String())
	if !s.Certificate.IsZero() {
		nodeCert.emit(out, float64(s.Certificate.Unix()))
		nodeCertLifetime.emit(out, s.CertificateLifetime.Seconds())
	}
	nodeEpoch.emit(out, float64(s.Epoch))
	nodeUp.emit(out, s.Uptime.Seconds())
	nodeVotes.emit(out, number(s.NotVoting == ""))
	nodeHung.emit(out, number(s.DirHung != ""))
	nodeClock.emit(out, s.ClockOff.Seconds())
	chunksFreed.emit(out, float64(s.Freed))
	tombstoneGone.emit(out, float64(s.Destroyed))
	emitCoding(out, &s.Coding)
}

// diskOf returns the ID under which foci backend ls lists the disk of b. A manually placed backend counts as a disk.
func diskOf(b *report.BackendReport) foci.BackendID { return cmp.Or(b.DiskID, b.ID) }

func emitBackends(out chan<- prometheus.Metric, s *report.NodeReport) {
	logs := map[foci.BackendID]uint64{}
	for i := range s.Backends {
		b := &s.Backends[i]
		logs[diskOf(b)] += b.LogBytes
	}
	for i := range s.Backends {
		b := &s.Backends[i]
		labels := []string{b.ID.String(), strconv.FormatUint(uint64(b.Group), 10), diskOf(b).Short()}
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
		emitUsage(out, b, labels)
		emitShards(out, b, labels)
		backendCompacts.emit(out, number(b.Compacts > 0), labels...)
		backendSlow.emit(out, number(b.Paused != ""), labels...)
		backendCopied.emit(out, float64(b.Copied), labels...)
		backendFree.emit(out, float64(b.Free), labels...)
		backendDiskLog.emit(out, float64(logs[diskOf(b)]), labels...)
		backendFreed.emit(out, float64(b.Freed), labels...)
		backendDropped.emit(out, float64(b.Dropped), labels...)
		backendLeft.emit(out, float64(b.Left), labels...)
		backendReadOnly.emit(out, number(b.ReadOnly != ""), labels...)
		backendNotReady.emit(out, number(b.NotReady != ""), labels...)
		backendHung.emit(out, number(b.Hung), labels...)
		backendService.emit(out, b.ServiceTime.Seconds(), labels...)
		state, moved := moveOf(s.Moves, b.ID)
		backendMoving.emit(out, state, labels...)
		backendMoved.emit(out, moved, labels...)
		emitGroupWork(out, s.GroupWork, b.ID, labels)
	}
}

func emitUsage(out chan<- prometheus.Metric, b *report.BackendReport, labels []string) {
	backendCurrent.emit(out, float64(b.CurrentObjects), labels...)
	backendContent.emit(out, float64(b.ObjectBytes), labels...)
	backendVersions.emit(out, float64(b.Versions), labels...)
	backendOld.emit(out, float64(b.VersionBytes), labels...)
	backendChunks.emit(out, float64(b.ChunkBytes), labels...)
	backendHeads.emit(out, float64(b.HeadBytes), labels...)
	backendStored.emit(out, float64(b.StoredBytes), labels...)
	backendSaved.emit(out, float64(b.SavedBytes), labels...)
	backendGarbage.emit(out, float64(b.GarbageBytes), labels...)
}

func emitGroupWork(out chan<- prometheus.Metric, work []report.GroupWork, id foci.BackendID, labels []string) {
	var w report.GroupWork
	i := slices.IndexFunc(work, func(w report.GroupWork) bool { return w.Backend == id })
	if i >= 0 {
		w = work[i]
	}
	groupWorking.emit(out, number(i >= 0), labels...)
	groupProgress.emit(out, w.Fraction, labels...)
	groupObjects.emit(out, float64(w.Objects), labels...)
	groupBytes.emit(out, float64(w.Bytes), labels...)
	groupStuck.emit(out, number(w.Stuck), labels...)
}

func moveOf(moves []report.MoveReport, to foci.BackendID) (state, objects float64) {
	for i := range moves {
		if m := &moves[i]; m.Backend == to {
			return 1 + number(m.Merging), float64(m.Objects)
		}
	}
	return 0, 0
}

var (
	replicasEqual    = gauge("replicas_equal_seconds", "Time when a backend was last in sync with a backend in another group, as a Unix timestamp, or 0 if they have not been in sync since the node started.", "backend", "with", "disk")
	replicasDiffer   = gauge("replicas_differ", "Objects that differed between the two backends at the last comparison.", "backend", "with", "disk")
	replicasRepaired = counter("replicas_repaired_total", "Objects that were repaired because their replicas differed.", "backend", "with", "disk")
)

func (c collector) comparisons(out chan<- prometheus.Metric, backends []report.BackendReport) {
	disks := map[foci.BackendID]string{}
	for i := range backends {
		b := &backends[i]
		disks[b.ID] = diskOf(b).Short()
	}
	for _, r := range c.source.Comparisons() {
		labels := []string{r.Backend.String(), r.With.String(), disks[r.Backend]}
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
	txnSubmitted   = counter("txn_submitted_total", "Replica requests that were submitted for transactions.")
	txnRefused     = counter("txn_refused_total", "Replica requests that were rejected immediately because a limit was reached.")
	txnTransmitted = counter("txn_sent_total", "Transmissions of replica requests, including resends.")
	txnAsked       = counter("txn_asked_total", "Requests that check whether a replica already has a record before the record is resent.")
	txnResent      = counter("txn_resent_total", "Resends of replica requests: all attempts after the first.")
	txnStalls      = counter("txn_stalls_total", "Replica requests that got no response within the stall time.")
	txnBackoffs    = counter("txn_backoffs_total", "Backoffs after a temporary error, such as a busy replica.")
	txnParked      = counter("txn_parked_total", "Replica requests that were parked to wait for an unreachable node.")
	txnUnparked    = counter("txn_unparked_total", "Parked replica requests that were sent when their node became reachable.")
	txnDone        = counter("txn_done_total", "Replica requests that completed with a response.")
	txnFailed      = counter("txn_failed_total", "Replica requests that ended with an error.")
	txnExpired     = counter("txn_expired_total", "Replica requests that reached their deadline. These requests also count as failed.")
	txnLate        = counter("txn_late_total", "Responses that arrived after their replica request had ended.")
	txnForwarded   = counter("txn_forwarded_total", "Replica requests whose content a forwarder was asked to pass on.")
	txnFallbacks   = counter("txn_forward_fallbacks_total", "Forwarded replica requests that had to be resent without the forwarder.")
	txnPending     = gauge("txn_pending", "Replica requests that are in progress.")
	txnBytes       = gauge("txn_pending_bytes", "Payload bytes held by replica requests that are in progress.")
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
		{txnForwarded, k.Forwarded},
		{txnFallbacks, k.ForwardFallbacks},
	} {
		v.m.emit(out, float64(v.n))
	}
	txnPending.emit(out, float64(len(s.Pending)+s.More))
	txnBytes.emit(out, float64(s.Bytes))
}
