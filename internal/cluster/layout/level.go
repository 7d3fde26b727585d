package layout

import (
	"encoding/json"
	"fmt"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/protocol/feature"
	"github.com/foci-store/foci/internal/protocol/record"
)

// StoredLevel is the part of a layout that encodes the feature level. Releases up to 0.4.0 have one flag for each level.
// A release rejects the fields that it does not know, and prints their JSON names as the cause.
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

// CreationEpoch returns the epoch to record in a directory that gets a disk generation under this layout. It is zero below
// feature level 4.
func (l *Layout) CreationEpoch() foci.Epoch {
	if !l.Allows(feature.Autonomy) {
		return 0
	}
	return l.Epoch
}

func (s *StoredLevel) raise(level feature.Level) { *s = s.at(max(s.Level(), level)) }

// newScheme returns the scheme of a bucket that has a code from its start.
func (s *StoredLevel) newScheme(p Placement) (*erasure.Scheme, error) {
	if err := s.checkCode(p.Code); err != nil {
		return nil, err
	}
	return erasure.Start(p.Code, p.Groups, p.Groups)
}

// checkCode fails if the feature level is too low for a code.
func (s *StoredLevel) checkCode(c record.Code) error {
	switch {
	case !s.Allows(feature.Recovery):
		return errErasureLevel()
	case c.IsWide() && !s.Allows(feature.Capacity):
		return feature.Capacity.Refuse("erasure code " + c.String())
	}
	return nil
}

func errErasureLevel() error { return feature.Recovery.Refuse("erasure coding") }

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
