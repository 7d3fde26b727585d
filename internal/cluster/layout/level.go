package layout

import (
	"encoding/json"
	"fmt"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/feature"
)

// StoredLevel is the encoding of a feature level. Releases up to 0.4.0 have one flag for each level. A
// release rejects the fields that it does not know, and prints their JSON names as the cause.
type StoredLevel struct {
	Flag1  bool          `json:"needs_release_with_object_model,omitempty"`
	Flag2  bool          `json:"needs_release_with_encryption_and_object_lock,omitempty"`
	Number feature.Level `json:"needs_release_with_feature_level,omitempty"` // Number is 0 if the flags suffice.
	// Initial is the level at which the cluster was created, or 0 if that level was below [feature.Recovery].
	Initial feature.Level `json:"initial_feature_level,omitempty"`
}

// StoreLevel encodes a level so that every release that supports the level can read it.
func StoreLevel(level feature.Level) StoredLevel {
	s := StoredLevel{Flag1: level >= feature.ObjectModel, Flag2: level >= feature.Protection}
	if level > feature.Protection {
		s.Number = level
	}
	return s
}

// at returns the stored form of another level for the same cluster.
func (s *StoredLevel) at(level feature.Level) StoredLevel {
	next := StoreLevel(level)
	next.Initial = min(s.Initial, next.Number)
	return next
}

// Level returns the cluster's feature level.
func (s *StoredLevel) Level() feature.Level {
	switch {
	case s.Number != 0:
		return s.Number
	case s.Flag2:
		return feature.Protection
	case s.Flag1:
		return feature.ObjectModel
	}
	return feature.Base
}

// Allows reports whether the formats of the given level may be written.
func (s *StoredLevel) Allows(level feature.Level) bool { return s.Level() >= level }

// Raise returns a layout that has at least the given feature level. The caller must have checked that all
// nodes support the level.
func (l *Layout) Raise(level feature.Level) (*Layout, error) {
	next := l.next()
	next.raise(level)
	return next.validated()
}

func (l *Layout) raise(level feature.Level) { l.StoredLevel = l.at(max(l.Level(), level)) }

// checkLevel validates the feature level.
func (l *Layout) checkLevel() error {
	level := l.Level()
	// A reduced layout has one placeholder bucket for each hidden level, and one for file systems.
	switch limit := MaxBuckets - int(level) - 1; {
	case level > feature.Newest:
		return errNewerLevel(level)
	case l.StoredLevel != l.at(level):
		return foci.Errorf(foci.Invalid, "the fields that record the feature level contradict each other")
	case level >= feature.Protection && len(l.Buckets) > limit:
		return foci.Errorf(foci.TooLarge, "%d buckets including removed ones, want at most %d", len(l.Buckets), limit)
	}
	return nil
}

// parseError explains why text is not a layout. If the text has a feature level that this release does not
// support, the error names that level.
func parseError(text []byte, err error) error {
	var s StoredLevel
	if json.Unmarshal(text, &s) == nil && s.Level() > feature.Newest {
		return errNewerLevel(s.Level())
	}
	return invalid("not a layout", err)
}

func errNewerLevel(level feature.Level) error {
	return refuse(foci.Invalid, "layout", fmt.Sprintf("the cluster has feature level %d, and this release supports levels up to %d", level, feature.Newest),
		"run a newer release, because a finalized upgrade cannot be undone")
}
