package metrics

import (
	"log/slog"
	"strconv"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/foci-store/foci/internal/base/latency"
	"github.com/foci-store/foci/internal/filesys/diskcache"
	"github.com/foci-store/foci/internal/filesys/volume"
)

// MountSnapshot holds the metrics of one mount.
type MountSnapshot struct {
	Name, Dir  string
	ReadOnly   bool
	Operations map[MountOperation]latency.Counts
	FileSystem *volume.Stats     // FileSystem is nil for an ordinary bucket.
	Bucket     *BucketMountStats // Bucket is nil for a file system.
	DiskCache  *diskcache.Stats  // DiskCache is nil if the mount has no disk cache.
}

// MountOperation identifies the kernel's requests by operation and result.
type MountOperation struct {
	Name   string
	Result string // Result is "ok" or the name of an errno.
}

// BucketMountStats holds the counters of a mounted ordinary bucket; see bucketfs.Stats.
type BucketMountStats struct {
	Inodes                                  int
	CacheBytes, ReadBytes, Escaped, Retries int64
}

// The metrics of every mount.
var (
	mountInfo       = gauge("mount_info", "Always 1. The labels describe the mount.", "name", "dir", "read_only")
	mountOperations = histogram("mount_operation_seconds", "Duration of the kernel's requests, by operation and by result: ok, or an errno such as ENOENT.", "op", "result")
	mountCache      = gauge("mount_cache_bytes", "Memory that holds cached file content and read-ahead.")
	mountFetched    = counter("mount_fetched_bytes_total", "Bytes of file content that were read from the cluster.")
	mountFailures   = counter("mount_request_errors_total", "Requests to the cluster that failed, for example without a quorum.")
)

// The metrics of a mounted ordinary bucket.
var (
	mountInodes = gauge("mount_bucket_inodes", "Files and directories of an ordinary bucket that the kernel knows.")
	mountHidden = counter("mount_bucket_hidden_keys_total", "Times that a listing of an ordinary bucket showed a key or prefix under an escaped name.")
)

// fileSystemMetrics lists the metrics of a mounted file system.
var fileSystemMetrics = []struct {
	*metric
	value func(*volume.Stats) float64
}{
	{counter("mount_requests_total", "Requests to the cluster that have finished."), func(s *volume.Stats) float64 { return float64(s.Requests) }},
	{counter("mount_stored_bytes_total", "Bytes of file data that were written to the cluster, in blocks and in the journal."), func(s *volume.Stats) float64 { return float64(s.BytesStored) }},
	{counter("mount_cache_hits_total", "Block ranges that a read found in the cache or in the read-ahead."), func(s *volume.Stats) float64 { return float64(s.CacheHits) }},
	{counter("mount_cache_misses_total", "Block ranges that a read had to fetch."), func(s *volume.Stats) float64 { return float64(s.CacheMisses) }},
	{gauge("mount_dirty_bytes", "Memory that holds file data which is not stored yet. Writers block at --max-dirty."), func(s *volume.Stats) float64 { return float64(s.Mount.DirtyBytes) }},
	{gauge("mount_cached_pages", "Metadata pages in memory."), func(s *volume.Stats) float64 { return float64(s.Mount.CachedPages) }},
	{gauge("mount_cached_page_bytes", "Memory that holds metadata pages."), func(s *volume.Stats) float64 { return float64(s.Mount.CacheBytes) }},
	{gauge("mount_leases", "Metadata pages for which this mount holds the write lease."), func(s *volume.Stats) float64 { return float64(s.Mount.Leases) }},
	{counter("mount_journal_slots_total", "Journal slots that were written."), func(s *volume.Stats) float64 { return float64(s.Mount.SlotsWritten) }},
	{counter("mount_pages_read_total", "Metadata pages that were read from the cluster."), func(s *volume.Stats) float64 { return float64(s.Mount.PagesRead) }},
	{counter("mount_pages_written_total", "Metadata pages that were written to the cluster."), func(s *volume.Stats) float64 { return float64(s.Mount.PagesWritten) }},
	{counter("mount_blocks_written_total", "Blocks that were written."), func(s *volume.Stats) float64 { return float64(s.Mount.BlocksWritten) }},
	{counter("mount_blocks_deleted_total", "Unused blocks that this mount deleted."), func(s *volume.Stats) float64 { return float64(s.Mount.BlocksDeleted) }},
	{counter("mount_recalls_sent_total", "Requests to other mounts to release a lease or to store their changes."), func(s *volume.Stats) float64 { return float64(s.Mount.RecallsSent) }},
	{counter("mount_recalls_received_total", "Requests from other mounts to release a lease or to store changes."), func(s *volume.Stats) float64 { return float64(s.Mount.RecallsReceived) }},
	{counter("mount_recoveries_total", "Sessions of dead mounts that this mount recovered."), func(s *volume.Stats) float64 { return float64(s.Mount.Recoveries) }},
	{counter("mount_sessions_lost_total", "Times that this mount lost its session, with its locks and the changes that were not stored."), func(s *volume.Stats) float64 { return float64(s.Mount.SessionsLost) }},
	{counter("mount_stripes_defragmented_total", "Fragmented parts of files that were rewritten."), func(s *volume.Stats) float64 { return float64(s.Mount.StripesDefragmented) }},
}

// diskCacheMetrics lists the metrics of a mount with a disk cache.
var diskCacheMetrics = []struct {
	*metric
	value func(*diskcache.Stats) int64
}{
	{gauge("mount_disk_cache_bytes", "Disk space of the cached content when this mount last wrote to the cache."), func(s *diskcache.Stats) int64 { return s.UsedBytes }},
	{gauge("mount_disk_cache_limit_bytes", "The value of --disk-cache-size."), func(s *diskcache.Stats) int64 { return s.LimitBytes }},
	{counter("mount_disk_cache_hits_total", "Ranges that were read from the disk cache."), func(s *diskcache.Stats) int64 { return s.Hits }},
	{counter("mount_disk_cache_misses_total", "Ranges that the disk cache did not deliver."), func(s *diskcache.Stats) int64 { return s.Misses }},
	{counter("mount_disk_cache_read_bytes_total", "Bytes that were read from the disk cache."), func(s *diskcache.Stats) int64 { return s.HitBytes }},
	{counter("mount_disk_cache_written_bytes_total", "Bytes that were added to the disk cache."), func(s *diskcache.Stats) int64 { return s.WrittenBytes }},
	{counter("mount_disk_cache_dropped_bytes_total", "Bytes that were not added, because the disk was slow, full or failing."), func(s *diskcache.Stats) int64 { return s.DroppedBytes }},
	{counter("mount_disk_cache_evicted_bytes_total", "Disk space that this mount freed to stay within the limit."), func(s *diskcache.Stats) int64 { return s.EvictedBytes }},
	{counter("mount_disk_cache_errors_total", "Damaged entries that were found, and failed operations on the disk."), func(s *diskcache.Stats) int64 { return s.Errors }},
	{counter("mount_disk_cache_timeouts_total", "Reads that used the cluster because the disk took more than a second."), func(s *diskcache.Stats) int64 { return s.Timeouts }},
}

// ServeMount is like [Serve] for a mount. It calls snapshot for each scrape, and serves no probes.
func ServeMount(addr string, token *Token, snapshot func() MountSnapshot, log *slog.Logger) (*Server, error) {
	return serve(nil, addr, token, mountCollector(snapshot), log)
}

// mountCollector turns the snapshots of a mount into metrics.
type mountCollector func() MountSnapshot

// Describe implements prometheus.Collector.
func (mountCollector) Describe(out chan<- *prometheus.Desc) {
	for _, m := range ofMounts {
		out <- m.desc
	}
}

// Collect implements prometheus.Collector.
func (snapshot mountCollector) Collect(out chan<- prometheus.Metric) {
	s := snapshot()
	mountInfo.emit(out, 1, s.Name, strings.ToValidUTF8(s.Dir, "?"), strconv.FormatBool(s.ReadOnly)) // A label must be UTF-8.
	for op, took := range s.Operations {
		mountOperations.emitCounts(out, &took, op.Name, op.Result)
	}
	if s.DiskCache != nil {
		for _, m := range diskCacheMetrics {
			m.emit(out, float64(m.value(s.DiskCache)))
		}
	}
	if b := s.Bucket; b != nil {
		mountCache.emit(out, float64(b.CacheBytes))
		mountFetched.emit(out, float64(b.ReadBytes))
		mountFailures.emit(out, float64(b.Retries))
		mountInodes.emit(out, float64(b.Inodes))
		mountHidden.emit(out, float64(b.Escaped))
	}
	if fs := s.FileSystem; fs != nil {
		mountCache.emit(out, float64(fs.CacheBytes))
		mountFetched.emit(out, float64(fs.BytesFetched))
		mountFailures.emit(out, float64(fs.RequestErrors))
		for _, m := range fileSystemMetrics {
			m.emit(out, m.value(fs))
		}
	}
}
