package store

import (
	"math"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/compaction"
)

// Buckets is what a layout says of buckets that a backend must know.
type Buckets interface {
	// AsOf is the epoch of the layout.
	AsOf() foci.Epoch
	// SetOf is a number for the set of groups on which a bucket is; 0: the default ones.
	SetOf(bucket string) uint32
	// Sets are the numbers of all sets but 0.
	Sets() []uint32
	// Retentions are those of buckets that have their own, in place of HistoryVersions and
	// HistoryAge. A bucket never gets another one while it has objects. The backend does not
	// change the map.
	Retentions() map[string]compaction.Retention
}

// alike is buckets of which none differs from another.
type alike struct{}

func (alike) AsOf() foci.Epoch                            { return math.MaxUint64 }
func (alike) SetOf(string) uint32                         { return 0 }
func (alike) Sets() []uint32                              { return nil }
func (alike) Retentions() map[string]compaction.Retention { return nil }

func (b *Backend) setOf(bucket string) uint32 { return b.opts.Buckets().SetOf(bucket) }

// TrackSets has sums of all sets of groups kept, after the layout has changed.
func (b *Backend) TrackSets() {
	if b.notReady == nil {
		b.sums.Track(b.opts.Buckets().Sets())
	}
}
