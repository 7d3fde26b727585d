package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/foci-store/foci/internal/protocol/report"
)

var (
	backendShards     = gauge("backend_shards", "Shards of buckets with erasure coding that a backend stores.", backendLabels...)
	backendShardBytes = gauge("backend_shard_bytes", "Bytes of the shards that a backend stores.", backendLabels...)
	backendMissing    = gauge("backend_missing_shards", "Shards that a backend has to rebuild from the other groups.", backendLabels...)
	backendLost       = gauge("backend_lost_records", "Records that a backend needs and cannot decode, because too few of their shards are reachable.", backendLabels...)
	backendWaiting    = gauge("backend_conversion_waiting_bytes", "Size, after compression, of the records that a backend has yet to convert to shards or back to full copies.", backendLabels...)

	codingShrunk   = counter("erasure_shrunk_total", "Full copies that this node has replaced by shards.")
	codingExpanded = counter("erasure_expanded_total", "Shards that this node has replaced by full copies.")
	codingRebuilt  = counter("erasure_rebuilt_total", "Missing shards that this node has rebuilt.")
	codingDecoded  = counter("erasure_decoded_total", "Reads that this node has served by decoding the shards of other replicas.")
	codingWrites   = counter("erasure_coded_writes_total", "Chunks that this node has written as shards for clients.")
	codingFallback = counter("erasure_fallback_writes_total", "Chunks that this node had to write as full copies, because a group was down or slow.")
)

func emitShards(out chan<- prometheus.Metric, b *report.BackendReport, labels []string) {
	backendShards.emit(out, float64(b.Shards), labels...)
	backendShardBytes.emit(out, float64(b.ShardBytes), labels...)
	backendMissing.emit(out, float64(b.MissingShards), labels...)
	backendLost.emit(out, float64(b.LostRecords), labels...)
	backendWaiting.emit(out, float64(b.WaitingBytes), labels...)
}

func emitCoding(out chan<- prometheus.Metric, t *report.CodingTotals) {
	codingShrunk.emit(out, float64(t.Shrunk))
	codingExpanded.emit(out, float64(t.Expanded))
	codingRebuilt.emit(out, float64(t.Rebuilt))
	codingDecoded.emit(out, float64(t.Decoded))
	codingWrites.emit(out, float64(t.CodedWrites))
	codingFallback.emit(out, float64(t.FallbackWrites))
}
