package layout

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/feature"
)

// The names in this file go with their last callers.

type StoredLevel struct{}

func StoreLevel(feature.Level) StoredLevel                     { return StoredLevel{} }
func (l *Layout) Allows(feature.Level) bool                    { return true }
func (l *Layout) Level() feature.Level                         { return feature.Newest }
func (l *Layout) CreationEpoch() foci.Epoch                    { return l.Epoch }
func (l *Layout) DefaultFileSystemFormat(string) int           { return 2 }
func (l *Layout) CheckCompression(requested Compression) error { return requested.Check() }
func (c *BucketChange) Level() feature.Level                   { return feature.Base }

type LevelEditor struct{ base *Layout }

func (l *Layout) EditLevel() LevelEditor                    { return LevelEditor{l} }
func (ed LevelEditor) Raise(feature.Level) (*Layout, error) { return newDraft(ed.base).validated() }

const (
	MinSizeAction     = ""
	PrefixQuotaAction = ""
)

var ErrRiskLevel error
