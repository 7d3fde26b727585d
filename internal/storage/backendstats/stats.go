package backendstats

import "github.com/foci-store/foci/internal/base/latency"

// Stats describes the contents and state of a backend. Its JSON form is sent in status responses.
type Stats struct {
	Records  uint64 `json:"records"` // transactions, of objects and chunks
	Objects  uint64 `json:"objects"` // objects and chunks that have at least one transaction
	Bytes    uint64 `json:"bytes"`   // total payload size
	Segments int    `json:"segments"`
	Queued   int    `json:"queued"`    // records that wait for their fsync
	Hints    int    `json:"hints"`     // hints, each naming an object and a group that may have missed a write
	Unhinted uint64 `json:"unhinted"`  // hints refused since startup because there were too many
	Damaged  uint64 `json:"damaged"`   // records found to be damaged
	ReadOnly string `json:"read_only"` // why writes are refused; empty if they are accepted
	NotReady string `json:"not_ready"` // why all requests are refused; empty if they are accepted

	Scrubbed   int64   `json:"scrubbed_unix_ns"` // when the last full scrub ended, in nanoseconds since 1970; 0 if none has finished
	ScrubPart  float64 `json:"scrub_part"`       // fraction of the log read by the running scrub, 0 to 1
	ScrubLate  bool    `json:"scrub_late"`       // the scrub rate limit is too low to finish within the period
	IndexWrong string  `json:"index_wrong"`      // the mismatch that a scrub found between index and log; empty if none
	LiveSum    string  `json:"live_sum"`         // digest sum of all objects except lone tombstones; empty while incomplete
	AllSum     string  `json:"all_sum"`          // digest sum of all objects

	Free      uint64 `json:"free_bytes"`   // free disk space; 0 if unknown or full
	LogBytes  uint64 `json:"log_bytes"`    // total size of all segments
	LiveBytes uint64 `json:"live_bytes"`   // the part of LogBytes that is object content; the rest is history and garbage
	Compacts  uint64 `json:"compacts"`     // number of the segment that is being compacted; 0: none
	Paused    string `json:"paused"`       // why compaction is throttled; empty if it is not
	Copied    uint64 `json:"copied_bytes"` // bytes rewritten by compaction since start
	Freed     uint64 `json:"freed_bytes"`  // bytes of segments removed by compaction since start
	Dropped   uint64 `json:"dropped"`      // history records dropped by compaction since start
	Left      int    `json:"left"`         // segments that cannot be compacted because they are partly unreadable

	// These fields sum the backend's counters of all buckets. A large object counts in ObjectBytes or
	// VersionBytes of the backend that stores its head, and again in ChunkBytes where its chunks are.
	CurrentObjects int64  `json:"current_objects"` // current objects, without chunks and tombstones
	ObjectBytes    int64  `json:"object_bytes"`    // content size of the current objects
	Versions       int64  `json:"versions"`        // noncurrent versions and delete markers
	VersionBytes   int64  `json:"version_bytes"`   // content size of the noncurrent versions
	ChunkBytes     int64  `json:"chunk_bytes"`     // chunks that have not been freed
	HeadBytes      int64  `json:"head_bytes"`      // content size of all records that list chunks; in a group's sum, the rest of ChunkBytes is unfinished uploads
	GarbageBytes   uint64 `json:"garbage_bytes"`   // LogBytes minus LiveBytes

	// KeepsHistory reports that the backend keeps all history: it holds data written by a release that
	// kept every version, and [retention] is not set on its node.
	KeepsHistory bool `json:"keeps_history,omitempty"`

	Syncs latency.Counts `json:"syncs"` // fsync latency of commit batches
}
